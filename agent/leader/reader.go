package leader

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// Stored implements Server.
func (l *leader) Stored(m *queue.Message) {
	l.tracked().Stored(m)
	if m.Replaces != nil {
		l.replaces(m.Replaces)
	}
	l.stored(m)
}

func (l *leader) stored(m *queue.Message) {
	if l.stopped || l.q == nil || l.listing {
		l.noted = append(l.noted, m)
		return
	}
	if known := l.q.Known(); m.Seq > known+1 {
		l.list() // some were not heard of
		l.noted = append(l.noted, m)
		return
	}
	l.warnOf(m.Line)
	l.q.Stored(m.Line, journal.Mark{Seq: m.Seq, At: m.Stored}, m.Plan)
	l.newest = m
	if l.ready {
		l.pump()
	}
}

// oddSubjects bounds how many subjects are warned of.
const oddSubjects = 100

// warnOf logs, once for each, a subject that nobody should publish to.
func (l *leader) warnOf(subject string) {
	a := queue.AddressOf(l.q.Definition(), subject)
	if !a.Odd || l.m.odd[subject] || len(l.m.odd) >= oddSubjects {
		return
	}
	l.m.odd[subject] = true
	l.m.log.Warn("a message was published on a subject that names no level of the queue, or a key in a way of its own; it is delivered all the same",
		"subject", subject, "level", a.Level, "key", a.Key)
}

// list lists the waiting messages anew.
func (l *leader) list() {
	if l.listing {
		return
	}
	l.listing, l.listed = true, l.w.Now()
	l.w.List(func(list *Listing, err error) {
		if l.stopped {
			return
		}
		l.listing = false
		if errors.Is(err, ErrNoStream) {
			l.stop("the queue's stream does not exist")
			return
		}
		if errors.Is(err, ErrForbidden) {
			l.giveUp(err.Error())
			return
		}
		if err != nil {
			l.w.After(l.m.pause(), l.unless(l.list))
			return
		}
		l.q.Forget()
		for _, line := range slices.Sorted(maps.Keys(list.Lines)) {
			l.warnOf(line)
			l.q.Listed(line, list.Lines[line], list.Last)
		}
		l.q.Begin(l.w.Now(), list.First, list.Last)
		l.ends = list.Ends
		noted := l.noted
		l.noted = nil
		for _, m := range noted {
			l.stored(m)
		}
		if !l.ready && !l.listing {
			l.start()
		}
		l.pump()
	})
}

// start serves from now on.
func (l *leader) start() {
	l.ready, l.ticked = true, l.w.Now()
	l.m.electing = false
	l.m.name = l.m.o.Agent
	l.m.abandon()
	l.m.work()
	l.m.newLeader()
	l.m.log.Info("this agent leads the queue: it decides who works on what", "term", l.term, "stored", l.ends.Messages)
	l.w.After(l.m.o.Beat, l.tick)
	l.w.After(l.m.o.Beat/2, l.tidy)
	l.checkLastRecord()
	l.moveDeadLetters()
}

// read has messages read that will be needed soon.
func (l *leader) read() {
	for _, r := range l.q.Reads() {
		if l.early(r) {
			continue
		}
		q := l.q
		l.w.Read(r, func(messages []*queue.Message, complete bool, err error) {
			if l.stopped || l.q != q {
				return
			}
			if err != nil || len(messages) == 0 && !complete {
				// A replica may be behind. What is asked for again is asked for after a moment.
				l.w.After(l.m.pause(), l.unless(func() {
					l.q.Got(r, nil, false)
					l.pump()
				}))
				return
			}
			for _, m := range messages {
				l.saw(m)
			}
			l.q.Got(r, messages, complete)
			l.pump()
		})
	}
}

// saw notes a message that was read, and that nobody may have heard of. It is to be called before anything is decided about it.
func (l *leader) saw(m *queue.Message) {
	if m.Seq <= l.q.State().Seen.Seq {
		return
	}
	if m.Replaces != nil {
		l.replaces(m.Replaces)
	}
	l.q.Saw(journal.Mark{Seq: m.Seq, At: m.Stored})
}

// early answers a read of the message that was heard of last. Its headers say all that a decision needs, so that its content is read while
// the journal is written. It does so for one message at a time: of many, several are read together.
func (l *leader) early(r queue.Read) bool {
	m := l.newest
	if m == nil || l.reading != nil || r.Max != 1 || r.From != m.Seq || r.Filter == "" || !journal.Covers(r.Filter, m.Line) {
		return false
	}
	l.newest, l.reading = nil, m
	over := func(found []*queue.Message, _ bool, _ error) {
		if l.reading != m {
			return
		}
		if len(found) > 0 && found[0].Stored.Equal(m.Stored) { // else it is gone, or another one has its number
			m.Content = found[0].Content
		}
		waiting := l.whole
		l.reading, l.whole = nil, nil
		for _, f := range waiting {
			f()
		}
	}
	l.w.Read(queue.Read{From: m.Seq, Max: 1}, over)
	l.w.After(l.m.o.Patience/4, func() { over(nil, false, nil) })
	l.q.Got(r, []*queue.Message{m}, false)
	l.w.Soon(l.unless(l.pump))
	return true
}

// complete calls then when the contents of messages are there. What could not be read is left out: the next beat says that it did not
// arrive, and it is read again.
func (l *leader) complete(t *taking, then func()) {
	if l.reading != nil && slices.ContainsFunc(t.got, func(x queue.Taken) bool { return x.Message == l.reading }) {
		l.whole = append(l.whole, func() { l.complete(t, then) })
		return
	}
	t.got = slices.DeleteFunc(t.got, func(x queue.Taken) bool { return x.Content == nil })
	then()
}

// look compares the known messages with the stream's first and last sequence, because a notice of a new message can be lost.
func (l *leader) look() {
	if l.looking || l.listing {
		return
	}
	l.looking = true
	known := l.q.Known()
	l.w.Look(func(ends Ends, err error) {
		l.looking = false
		switch {
		case l.stopped || l.listing:
		case errors.Is(err, ErrNoStream):
			l.stop("the queue's stream does not exist")
		case err != nil || l.m.breaks(ruleSweep):
		case ends.Last < known && !l.m.breaks(ruleCut):
			l.stop("the server has lost the end of the queue's stream")
		case l.unheard > l.q.Known():
			l.unheard = 0
			l.list()
		case ends.First > l.q.State().Finished.Floor() && l.w.Now().Sub(l.listed) > time.Minute: // others have removed messages that waited
			l.list()
		case ends.Last > l.q.Known() && l.unheard == 0: // it may be on its way
			l.unheard = ends.Last
			l.w.After(l.m.o.Beat/10, l.unless(l.look))
		default:
			l.unheard = 0
			l.ends = ends
		}
	})
}
