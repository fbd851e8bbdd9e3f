package groupcommit

import (
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// minBurstWait is the minimum timeout for a write that waits for an announced next write, even on a fast disk. It is
// about how long an agent needs to read and parse a full group.
const minBurstWait = 20 * time.Millisecond

// burst counts the newest waiting writes whose callers have all announced another write with [WriteOptions.More]. The writer
// holds these writes back while no other write is waiting, so that the batch from one request becomes one group instead
// of several.
type burst struct {
	writes int
	bytes  int
	timed  bool // a timer will end the burst
	number int  // counts the bursts, so that an old timer cannot end a later burst
}

// add counts a newly queued write towards the burst. It ends the burst if the write announces no further write, if
// writes are not being grouped, or if the burst fills a group.
func (b *burst) add(x *write, p *sizer) {
	b.writes++
	b.bytes += wire.Size(x.msg)
	if !x.More || !p.grouping() || b.writes >= p.maxGroupSize() || b.bytes >= groupBytes {
		b.end()
	}
}

// end resets the burst, so that the writer no longer holds its writes back.
func (b *burst) end() { *b = burst{number: b.number + 1} }

// awaitBurstLocked returns a function that starts the burst's timeout, or nil if that timer is already running. The
// timeout is needed because the announced write may never arrive, for example if its client has stalled.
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
