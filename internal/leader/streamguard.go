package leader

import (
	"errors"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// streamGuard wraps a leader's [World], and makes the leader step down if the queue's stream is replaced, restored or
// truncated. After such a change, the sequences in the leader's state could refer to different messages. The next
// leader inspects the stream before it removes anything.
//
// Watching for a lost connection is not enough, because a NATS connection can survive a restart of the server that has
// the stream. So streamGuard checks the stream in every call of Look and List.
type streamGuard struct {
	World
	l    *leader
	seen *Ends // the bounds at the last successful check; nil before the first
}

var errReplaced = errors.New("the queue's stream was replaced or restored")

// streamBaseline is what the leader knew about the stream at the moment when it sent a request to NATS. The answer is
// compared with this knowledge to detect a replaced stream. Each request has its own baseline, because answers can
// arrive out of order.
type streamBaseline struct {
	ends   *Ends
	newest journal.Mark
}

func (p *streamGuard) baseline() streamBaseline {
	if p.l.q == nil {
		return streamBaseline{ends: p.seen}
	}
	return streamBaseline{p.seen, p.l.q.State().Seen}
}

// Look fetches the stream's bounds, and checks that the stream has not been replaced, restored or truncated.
func (p *streamGuard) Look(done func(Ends, error)) {
	before := p.baseline()
	p.World.Look(func(ends Ends, err error) {
		p.check(before, ends, err, func(err error) { done(ends, err) })
	})
}

// List fetches the stream's message counts by subject, and checks that the stream has not been replaced, restored or
// truncated.
//
// It also records the stream's last message as the newest one that the journal knows, because later checks compare the
// stream with that message. Otherwise a later read of the backlog could record a message that has not been verified.
func (p *streamGuard) List(done func(*Listing, error)) { p.World.List(p.checkedListing(done)) }

// ListUpper lists the upper priority levels, with the same checks as List.
func (p *streamGuard) ListUpper(filters [][]string, done func(*Listing, int)) {
	var levels int
	check := p.checkedListing(func(list *Listing, err error) {
		if err != nil {
			levels = 0
		}
		done(list, levels)
	})
	p.World.ListUpper(filters, func(list *Listing, n int) {
		if levels = n; n == 0 {
			done(nil, 0)
			return
		}
		check(list, nil)
	})
}

// checkedListing returns the callback for a listing that is about to be requested.
func (p *streamGuard) checkedListing(done func(*Listing, error)) func(*Listing, error) {
	before := p.baseline()
	return func(list *Listing, err error) {
		if err != nil || list.Last <= before.newest.Seq || list.Messages == 0 {
			p.check(before, endsOf(list), err, func(err error) { done(list, err) })
			return
		}
		p.readMark(list.Last, func(last journal.Mark, err error) {
			p.check(before, list.Ends, err, func(err error) {
				if err == nil {
					p.l.q.Saw(last)
				}
				done(list, err)
			})
		})
	}
}

func endsOf(list *Listing) Ends {
	if list == nil {
		return Ends{}
	}
	return list.Ends
}

// Remove deletes finished messages, after checking that the stream has not been replaced or restored. The check is
// needed because a purge names only a sequence, and so would empty a stream that was restored from an older backup.
// JetStream has no conditional purge, so a restore that happens entirely between the check and the purge goes
// unnoticed.
func (p *streamGuard) Remove(op journal.Op, done func(error)) {
	p.Look(func(_ Ends, err error) {
		if err != nil {
			done(err)
			return
		}
		p.World.Remove(op, done)
	})
}

// check verifies that the stream has not been replaced, restored or truncated, and passes the result to the callback.
// It compares the stream's current bounds (the "now" argument) with the given baseline. err is the error from the
// request that fetched those bounds.
//
// check also reads the newest known message and compares its stored time. That read is skipped if the bounds already
// confirm the message, or show that it was removed.
func (p *streamGuard) check(before streamBaseline, now Ends, err error, done func(error)) {
	newest := before.newest
	switch was := before.ends; {
	case err != nil:
		p.conclude(now, err, done)
	case was != nil && (now.Origin != was.Origin || now.Created != was.Created || now.First < was.First || now.Last < was.Last), now.Last < newest.Seq:
		p.conclude(now, errReplaced, done)
	case newest.Seq < max(now.First, 1), newest.Is(journal.Mark{Seq: now.Last, At: now.LastAt}):
		p.conclude(now, nil, done)
	default:
		p.readMark(newest.Seq, func(found journal.Mark, err error) {
			if found.Seq > 0 && !found.Is(newest) {
				err = errReplaced
			}
			p.conclude(now, err, done)
		})
	}
}

// readMark reads the message seq from the NATS server that leads the stream, and passes the message's sequence and
// stored time to the callback. It passes the zero Mark if the message was removed.
func (p *streamGuard) readMark(seq uint64, done func(journal.Mark, error)) {
	p.World.Read(queue.Read{From: seq, Max: 1, Sure: true}, func(m []*queue.Message, complete bool, err error) {
		switch {
		case len(m) > 0:
			done(m[0].Mark(), nil)
		case err == nil && !complete:
			done(journal.Mark{}, errInconclusiveRead)
		default:
			done(journal.Mark{}, err)
		}
	})
}

// conclude acts on the result of checking the stream, and passes that result to the callback. If the stream was
// replaced, the leader steps down. Any other error might mean that the server has restarted and lost writes. The leader
// then stops trusting the notifications of new messages and the journal's last record, until they have been verified.
func (p *streamGuard) conclude(now Ends, err error, done func(error)) {
	p.l.notices.unverified = err != nil
	switch {
	case errors.Is(err, errReplaced):
		p.l.stop(err.Error())
	case err != nil:
		p.l.log.RequireVerify()
		p.l.trackerOrNoop().Interrupted()
	default:
		p.seen = &now
		if p.l.q != nil {
			p.l.q.State().NoteFirst(now.First)
			p.l.q.State().CountLostBelow(now.First, p.Now())
		}
	}
	done(err)
}
