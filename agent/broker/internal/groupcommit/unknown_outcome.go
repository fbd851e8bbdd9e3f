package groupcommit

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// A group is abandoned again after abandonPause, for as long as a store may plausibly stay full.
const (
	abandonPause = time.Second
	abandonTries = 3600
)

// unknownOutcome collects the answers to the writes of a group that went unanswered, and were sent again one by one.
//
// The server may have stored all of the group, none, or a first part. It syncs such a part only with the next message that it stores.
// Unless it is told to abandon the group, it may add the rest when it restarts, whatever their ids. So no answer says anything until
// all are there.
type unknownOutcome struct {
	sent time.Time // the group

	mu         sync.Mutex
	pending    int // writes without an answer, and the first try to abandon the group
	answers    []answer
	failure    error // of the first write that failed
	abandonErr error // why the server may still keep the group
	partial    bool  // a write was no duplicate, so the group was not stored whole
}

type answer struct {
	write *write
	ack   wire.PubAck
	err   error
}

// markUnknown must be called before the writes go again.
func markUnknown(s Stream, id string, list []*write, sent time.Time) {
	d, subject := &unknownOutcome{sent: sent, pending: len(list) + 1}, list[0].msg.Subject
	for _, x := range list {
		x.unknown = d
	}
	var abandon func(try int)
	abandon = func(try int) {
		s.AbandonGroup(id, subject, func(err error) {
			if try == 1 {
				d.addResult(func() { d.abandonErr = err })
			}
			if err != nil && !errors.Is(err, wire.ErrClosed) && try < abandonTries {
				s.After(abandonPause, func() { abandon(try + 1) })
			}
		})
	}
	abandon(1)
}

// windowLeft returns for how long the stream still remembers the write's id. It is false if a repetition could come too late.
func (x *write) windowLeft(s Stream) (time.Duration, bool) {
	if x.unknown == nil || x.Window <= 0 {
		return x.Window, true
	}
	left := x.Window - s.Now().Sub(x.unknown.sent)
	return left, left > wire.Wait(int64(len(x.msg.Data)))
}

// answer gives a write that went by itself, or not at all, its outcome.
func (x *write) answer(ack wire.PubAck, err error) {
	d := x.unknown
	if d == nil {
		x.done(ack, err)
		return
	}
	d.addResult(func() {
		d.answers = append(d.answers, answer{x, ack, err})
		d.failure, d.partial = cmp.Or(d.failure, err), d.partial || !ack.Duplicate
	})
}

// addResult records one of the open results. After the last one it answers all writes, as far as their answers can be believed.
func (d *unknownOutcome) addResult(record func()) {
	d.mu.Lock()
	record()
	d.pending--
	last := d.pending == 0
	d.mu.Unlock()
	if !last {
		return
	}
	for _, a := range d.answers {
		if a.err != nil || a.ack.Duplicate && d.failure != nil || d.partial && d.abandonErr != nil {
			// Only the cause's text: its type would say that nothing was stored.
			cause := cmp.Or(d.failure, d.abandonErr).Error()
			a.write.done(wire.PubAck{}, wire.Explain(wire.ErrOutcomeUnknown, "the write was sent in a batch, and the batch failed: %s", cause))
			continue
		}
		a.ack.Repeated = a.ack.Duplicate
		a.write.done(a.ack, nil)
	}
}
