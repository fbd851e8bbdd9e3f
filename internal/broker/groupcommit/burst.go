package groupcommit

import (
	"time"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// minBurstWait is the minimum timeout for a write that waits for an announced next write, even on a fast disk. It is
// about how long an agent needs to read and parse a full group.
const minBurstWait = 20 * time.Millisecond

// burst tracks a run of writes whose callers have each announced, with [WriteOptions.More], that another write follows.
// While only such writes are waiting, the writer delays them. The jobs from one request are thus sent as one atomic
// batch instead of several.
type burst struct {
	writes int
	bytes  int
	timed  bool // a timer will end the burst
	number int  // counts the bursts, so that an old timer cannot end a later burst
}

// add counts a newly queued write towards the burst, which is the run of writes that wait to be batched together. It
// ends the burst if the write announces no further write, if batching is off, or if there are enough writes to fill a
// batch.
func (b *burst) add(x *write, p *sizer) {
	b.writes++
	b.bytes += wire.Size(x.msg)
	if !x.More || !p.grouping() || b.writes >= p.maxGroupSize() || b.bytes >= p.maxGroupBytes() {
		b.end()
	}
}

// end resets the burst, so that the writer no longer holds its writes back.
func (b *burst) end() { *b = burst{number: b.number + 1} }

// awaitBurstLocked limits how long queued writes wait for the next write that their caller has announced. That write
// might never arrive, for example if its client has stalled. The result is a function that starts the timer, or nil if
// the timer is already running.
func (w *Writer) awaitBurstLocked() func() {
	if w.burst.timed {
		return nil
	}
	w.burst.timed = true
	number, limit := w.burst.number, max(w.sizer.groupTime(), minBurstWait)
	expire := func() {
		if w.burst.number == number {
			w.burst.end()
		}
	}
	return func() { w.stream.After(limit, func() { w.updateAndSend(expire) }) }
}
