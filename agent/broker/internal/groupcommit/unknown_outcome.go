package groupcommit

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// A failed request to abandon a group is retried every abandonPause, up to abandonTries times. That covers the time for
// which the server's store may plausibly stay full.
const (
	abandonPause = time.Second
	abandonTries = 3600
)

// unknownOutcome collects the results for a group that the server did not answer, and whose writes were resent one by
// one.
//
// The server may have stored the whole group, none of it, or a first part. It syncs such a part only with the next
// message that it stores. Unless it is told to abandon the group, it may also add the rest when it restarts, regardless
// of their ids. No single result can therefore be trusted until all have arrived.
type unknownOutcome struct {
	sent time.Time // when the group was sent

	mu         sync.Mutex
	pending    int // unanswered writes, plus the first attempt to abandon the group
	answers    []answer
	failure    error // the error of the first write that failed
	abandonErr error // the error of the first attempt to abandon the group
	// partial is true if a resent write was stored anew or failed, so the group is not known to be stored whole.
	partial bool
}

type answer struct {
	write *write
	ack   wire.PubAck
	err   error
}

// markUnknown links the writes of an unanswered group to a shared unknownOutcome, and asks the server to abandon the
// group, with retries. It must be called before the writes are resent.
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

// windowLeft returns how much of the dedup window remains for the write's id. It returns false if a resent write could
// arrive after the window has ended, and so be stored twice.
func (x *write) windowLeft(s Stream) (time.Duration, bool) {
	if x.unknown == nil || x.Window <= 0 {
		return x.Window, true
	}
	left := x.Window - s.Now().Sub(x.unknown.sent)
	return left, left > wire.Wait(int64(len(x.msg.Data)))
}

// answer reports the result of a write that was sent alone or not sent at all. If the write belonged to an unanswered
// group, its callback is deferred until all results of that group have arrived.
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

// addResult calls record under the lock to store one pending result. After the last result, it answers all writes of
// the group. A write gets [wire.ErrOutcomeUnknown] in three cases:
//
//   - Its resend failed. The group may have stored it anyway.
//   - It was a duplicate, and another write failed. It may belong to a first part that the server has not synced.
//   - Not all writes were duplicates, and the first attempt to abandon the group failed. The server may add the rest of
//     the group when it restarts.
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
			// Use only the cause's text. Wrapping the error would tell the caller that nothing was stored.
			cause := cmp.Or(d.failure, d.abandonErr).Error()
			a.write.done(wire.PubAck{}, wire.Explain(wire.ErrOutcomeUnknown, "the write was sent in a batch, and the batch failed: %s", cause))
			continue
		}
		a.ack.Repeated = a.ack.Duplicate
		a.write.done(a.ack, nil)
	}
}
