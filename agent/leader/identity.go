package leader

import (
	"errors"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// inspection compares a recovered state with the stream that now has the queue's name.
type inspection struct {
	l     *leader
	state *journal.State
	found journal.Evidence
}

// begin asks for the ends first: a message stored from now on is later than all that the journal has seen.
func (i *inspection) begin() {
	i.l.w.Look(func(ends Ends, err error) {
		if i.failed(err) {
			return
		}
		i.l.ends = ends
		i.found = journal.Evidence{Origin: ends.Origin, Created: ends.Created, First: ends.First, Last: ends.Last}
		i.l.w.Since(i.state.Seen.At, i.gotLater)
	})
}

func (i *inspection) gotLater(later journal.Mark, err error) {
	if i.failed(err) {
		return
	}
	i.found.Later = later
	seen, fork := i.state.Probes(&i.found)
	i.probe(seen, &i.found.AtSeen, func() { i.probe(fork, &i.found.AtFork, i.conclude) })
}

var errUnread = errors.New("the stream did not say whether it has a message")

// probe finds the first message from a sequence on; 0 skips the read.
func (i *inspection) probe(from uint64, found *journal.Mark, next func()) {
	if from == 0 {
		next()
		return
	}
	i.l.w.Read(queue.Read{Filter: ">", From: from, Max: 1}, func(m []*queue.Message, complete bool, err error) {
		if err == nil && len(m) == 0 && !complete {
			err = errUnread
		}
		if i.failed(err) {
			return
		}
		if len(m) > 0 {
			*found = journal.Mark{Seq: m[0].Seq, At: m[0].Stored}
		}
		next()
	})
}

func (i *inspection) conclude() {
	cut, why := i.state.Bind(&i.found)
	if cut != nil {
		i.l.m.log.Error(string(why)+"; what is there now is taken for new", "from", max(cut.Seq, i.found.First))
	}
	i.l.inspected(i.state, cut)
}

// failed reports whether the inspection cannot go on. It begins again if that may help.
func (i *inspection) failed(err error) bool {
	switch l := i.l; {
	case l.stopped():
	case err == nil:
		return false
	case errors.Is(err, ErrNoStream):
		l.stop("the queue's stream does not exist")
	case errors.Is(err, ErrForbidden):
		l.giveUp(err.Error())
	default:
		l.w.After(l.m.pause(), l.unless(i.begin))
	}
	return true
}

// pinned is the World of one term. It ties the term to the copy of the stream that the leader saw first, and ends the term when
// another one appears: the next leader inspects that before it removes anything.
type pinned struct {
	World
	l    *leader
	seen *Ends // nil before the first look
}

var errReplaced = errors.New("the queue's stream was replaced or restored")

// Look implements World.
func (p *pinned) Look(done func(Ends, error)) {
	before := p.seen
	p.World.Look(func(ends Ends, err error) {
		if err == nil {
			err = p.compare(before, ends)
		}
		done(ends, err)
	})
}

// List implements World.
func (p *pinned) List(done func(*Listing, error)) {
	before := p.seen
	p.World.List(func(list *Listing, err error) {
		if err == nil {
			err = p.compare(before, list.Ends)
		}
		done(list, err)
	})
}

// Remove implements World. It looks first, because a purge names only a sequence and would empty an older stream. JetStream has no
// conditional purge, so a whole restore between the two requests would go unnoticed.
func (p *pinned) Remove(op journal.Op, done func(error)) {
	p.Look(func(_ Ends, err error) {
		if err != nil {
			done(err)
			return
		}
		p.World.Remove(op, done)
	})
}

// compare checks an answer against what was known when it was asked for: answers can overtake each other.
func (p *pinned) compare(before *Ends, now Ends) error {
	if before != nil && (now.Origin != before.Origin || now.Created != before.Created || now.First < before.First || now.Last < before.Last) {
		p.l.stop(errReplaced.Error())
		return errReplaced
	}
	p.seen = &now
	if p.l.q != nil {
		p.l.q.State().NoteFirst(now.First)
	}
	return nil
}

// reused reports whether a new message has a sequence that the journal knows of an earlier one. The term must end before it hears
// of a message beyond the old end: that would erase the evidence that the next leader needs.
func (l *leader) reused(m *queue.Message) bool {
	if l.q == nil || l.m.breaks(ruleCut) {
		return false
	}
	seen := l.q.State().Seen
	return m.Seq <= seen.Seq && m.Stored.After(seen.At)
}
