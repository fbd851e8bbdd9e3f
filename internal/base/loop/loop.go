// Package loop provides an event loop that runs functions one at a time, so that the state which they share needs no
// lock.
package loop

import (
	"sync"
	"time"
)

// Loop runs functions one at a time, in order, on its own goroutine. Its methods are safe for concurrent use, except
// [Loop.Soon].
type Loop struct {
	mu      sync.Mutex
	pending []func()
	woken   bool // the loop has been signalled to run the pending functions
	closed  bool
	wake    chan struct{} // written by Post, read by run
	soon    []func()      // owned by run
	done    chan struct{}
}

// New starts a loop. Call [Loop.Close] to stop it.
func New() *Loop {
	l := &Loop{wake: make(chan struct{}, 1), done: make(chan struct{})}
	go l.run()
	return l
}

// Post queues f to run on the loop, and does not block. After Close, it does nothing and returns false.
func (l *Loop) Post(f func()) bool { return l.post(f, true) }

// Leave queues the function f without waking the loop. It runs when the loop next wakes, at the latest before the next
// function that is passed to Post. After Close, Leave does nothing.
func (l *Loop) Leave(f func()) { l.post(f, false) }

func (l *Loop) post(f func(), wake bool) bool {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return false
	}
	l.pending = append(l.pending, f)
	wake = wake && !l.woken
	l.woken = l.woken || wake
	l.mu.Unlock()
	if wake {
		Signal(l.wake)
	}
	return true
}

// After queues f to run on the loop once d has passed.
func (l *Loop) After(d time.Duration, f func()) {
	if d <= 0 {
		l.Post(f)
		return
	}
	time.AfterFunc(d, func() { l.Post(f) })
}

// Soon schedules f to run after the loop has finished its current batch of functions. If more functions were posted in
// the meantime, the loop can run one more batch first, so that f handles the work of both batches at once. Call Soon
// only from a function that runs on the loop.
func (l *Loop) Soon(f func()) { l.soon = append(l.soon, f) }

// Close stops the loop, and waits until all queued functions have run. It may be called more than once, but not from
// the loop itself.
func (l *Loop) Close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	Signal(l.wake)
	<-l.done
}

// Done returns a channel that is closed when the loop has ended.
func (l *Loop) Done() <-chan struct{} { return l.done }

func (l *Loop) run() {
	defer close(l.done)
	var reusable []func()
	for range l.wake {
		for late := false; ; {
			l.mu.Lock()
			batch, closed := l.pending, l.closed
			if len(batch) > 0 {
				l.pending, l.woken = reusable[:0], false
			}
			l.mu.Unlock()
			if len(batch) == 0 && len(l.soon) == 0 {
				if closed {
					return
				}
				break
			}
			if len(batch) > 0 {
				for i, f := range batch {
					f()
					batch[i] = nil
				}
				reusable = batch
				if late = !late; late {
					// Run the newly posted functions first, but only once, because more may keep arriving forever.
					continue
				}
			}
			late = false
			soon := l.soon
			l.soon = nil
			for _, f := range soon {
				f()
			}
		}
	}
}

// Signal sends a wake-up on c without blocking. c must have a capacity of one. If a wake-up is already pending, Signal
// does nothing.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
