package leader

import (
	"errors"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// streamGuard is the World of one term. It ties the term to the copy of the stream that the leader saw first, and ends the term when
// another one appears: the next leader inspects that before it removes anything. A connection can outlive the server that has the
// stream, so every look and every listing checks again.
type streamGuard struct {
	World
	l    *leader
	seen *Ends // nil before the first look
}

var errReplaced = errors.New("the queue's stream was replaced or restored")

// streamBaseline is what was known of the stream when a request was sent. Answers can overtake each other, so each is held against its own.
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

// Look implements World.
func (p *streamGuard) Look(done func(Ends, error)) {
	before := p.baseline()
	p.World.Look(func(ends Ends, err error) {
		p.check(before, ends, err, func(err error) { done(ends, err) })
	})
}

// List implements World. It also has the leader see the listing's last message: then no read of the backlog can replace the journal's
// newest mark with one that nothing vouches for.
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

// Remove implements World. It looks first, because a purge names only a sequence and would empty an older stream. JetStream has no
// conditional purge, so a whole restore between the look and the purge would go unnoticed.
func (p *streamGuard) Remove(op journal.Op, done func(error)) {
	p.Look(func(_ Ends, err error) {
		if err != nil {
			done(err)
			return
		}
		p.World.Remove(op, done)
	})
}

// check holds the answer to a request against its premise. It reads the newest known message, unless the ends show that or have passed it.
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

// readMark asks the stream's leader for the message with a sequence. The zero mark means that it was removed.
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

func (p *streamGuard) conclude(now Ends, err error, done func(error)) {
	p.l.notices.unverified = err != nil
	switch {
	case errors.Is(err, errReplaced):
		p.l.stop(err.Error())
	case err != nil:
		p.l.log.Doubt()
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
