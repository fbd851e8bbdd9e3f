package groupcommit

import (
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// minBurstWait is about how long an agent needs to read and parse a full group. A burst may last that long even on a fast disk.
const minBurstWait = 20 * time.Millisecond

// burst describes the newest waiting writes, whose callers have all announced another write with [Terms.More]. While no other write
// waits, the writer holds them back, so that a batch from one request becomes one group instead of several.
type burst struct {
	writes int
	bytes  int
	timed  bool // a timer will end the burst
	number int  // counts the bursts, so that a timer ends only its own
}

// add notes a write that has begun to wait. The burst ends with a write that announces no other, or when it fills a group.
func (b *burst) add(x *write, p *sizer) {
	b.writes++
	b.bytes += wire.Size(x.msg)
	if !x.More || !p.grouping() || b.writes >= p.maxGroupSize() || b.bytes >= groupBytes {
		b.end()
	}
}

// end lets the burst's writes be sent.
func (b *burst) end() { *b = burst{number: b.number + 1} }

// awaitBurstLocked returns the step that starts the burst's timer, or nil if the timer is running. The announced write may never come,
// for example because its client has stalled.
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
