// Package running provides a clock for tests that measure how long real processes and servers take.
//
// Test machines sometimes stall for up to half a second, which would break a limit of a quarter of a second. This clock
// pauses while its own process is stalled, so it counts only the time in which the machine was running.
package running

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	tick = 5 * time.Millisecond
	// maxTickLength is the most time that one tick can add to the clock. A longer gap means that the process was
	// stopped or had no CPU.
	maxTickLength = 25 * time.Millisecond
)

// Clock measures elapsed time, excluding the periods in which this process was stalled. It is safe for concurrent use.
type Clock struct {
	ran  atomic.Int64
	stop chan struct{}
	once sync.Once
	work sync.WaitGroup
}

// Start returns a clock that runs until Stop.
func Start() *Clock {
	c := &Clock{stop: make(chan struct{})}
	c.work.Go(c.run)
	return c
}

func (c *Clock) run() {
	ticks := time.NewTicker(tick)
	defer ticks.Stop()
	last := time.Now()
	for {
		select {
		case <-ticks.C:
		case <-c.stop:
			return
		}
		now := time.Now() // the tick's own value is only the time at which it was due
		c.ran.Add(int64(min(now.Sub(last), maxTickLength)))
		last = now
	}
}

// Now returns the time since Start, excluding stalls, with a resolution of 5 ms.
func (c *Clock) Now() time.Duration { return time.Duration(c.ran.Load()) }

// Stop stops the clock, after which Now keeps returning the final value. It can be called twice.
func (c *Clock) Stop() {
	c.once.Do(func() { close(c.stop) })
	c.work.Wait()
}
