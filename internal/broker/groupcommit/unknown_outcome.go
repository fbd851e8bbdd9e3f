package groupcommit

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// A failed request to abandon a group is retried every abandonPause, up to abandonTries times. That covers the time for
// which the server's store may plausibly stay full.
const (
	abandonPause = time.Second
	abandonTries = 3600
)

// unknownOutcome tracks an atomic batch that the server did not answer. The batch's writes are resent one by one, and
// unknownOutcome collects their results.
//
// The server might have stored all of the batch, none of it, or only its first messages. In the last case, it does not
// sync those messages to disk until it stores another one. Unless it is told to abandon the batch, it might also add
// the remaining messages when it restarts, without checking their ids. So no result can be trusted until all have
// arrived.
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

// markUnknown prepares the writes of an atomic batch that the server did not answer for being resent, and must be
// called before they are. It links them to one unknownOutcome, which collects their results. It also asks the server to
// abandon the batch, and retries that request if it fails.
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

// answer passes the result of an unbatched or unsent write to the write's callback. If the write was first part of a
// batch that the server did not answer, the callback is deferred until all writes of that batch have their results.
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

// addResult stores one of the results that an unanswered batch is waiting for, by running the callback under the lock.
// After the last result, it reports the outcome of every write in the batch. A write gets [wire.ErrOutcomeUnknown] in
// three cases:
//
//   - Resending the write failed. The original batch might have stored it anyway.
//   - The resent write was a duplicate, and another write failed. The server might have stored only the start of the
//     batch, and not synced it.
//   - Not all writes were duplicates, and the first attempt to abandon the batch failed. The server might add the rest
//     of the batch when it restarts.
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
