package leader

import (
	"errors"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// streamGuard wraps the [World] for one term, and ends the term if the queue's stream is replaced, restored or
// truncated. The leader's state would then describe other messages. The next leader inspects the stream before it
// removes anything.
//
// A NATS connection can survive a restart of the server that has the stream, so the guard checks on every Look and
// List.
type streamGuard struct {
	World
	l    *leader
	seen *Ends // the bounds at the last successful check; nil before the first
}

var errReplaced = errors.New("the queue's stream was replaced or restored")

// streamBaseline is what the leader knew about the stream when it sent a request. Answers can arrive out of order, so
// each answer is compared with the baseline of its own request.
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

// Look implements [World]. It also checks that the stream is still the same.
func (p *streamGuard) Look(done func(Ends, error)) {
	before := p.baseline()
	p.World.Look(func(ends Ends, err error) {
		p.check(before, ends, err, func(err error) { done(ends, err) })
	})
}

// List implements [World]. It also checks that the stream is still the same, and makes the listing's last message the
// journal's newest mark. Later reads of the backlog then cannot replace that mark with an unverified one.
func (p *streamGuard) List(done func(*Listing, error)) {
	before := p.baseline()
	p.World.List(func(list *Listing, err error) {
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
	})
}

func endsOf(list *Listing) Ends {
	if list == nil {
		return Ends{}
	}
	return list.Ends
}

// Remove implements [World]. It checks the stream first, because a purge names only a sequence, and would empty an
// older stream that was restored. JetStream has no conditional purge, so a complete restore between the check and the
// purge would go unnoticed.
func (p *streamGuard) Remove(op journal.Op, done func(error)) {
	p.Look(func(_ Ends, err error) {
		if err != nil {
			done(err)
			return
		}
		p.World.Remove(op, done)
	})
}

// check verifies that now, the stream's current bounds, belongs to the same stream as before, and passes the result to
// done. err is the error of the request that fetched now. check also reads the newest known message to compare its
// stored time, unless the bounds already confirm it or show that it was removed.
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

// readMark reads the message seq from the stream's leader, and passes its sequence and stored time to done. The mark is
// zero if the message was removed.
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

// conclude acts on the result of a check, and passes it to done. A replaced stream ends the term. Any other error may
// hide a server restart, so the leader stops trusting its notices and the journal's last record until they are
// verified.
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
