package leader

import (
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/member/agentwide"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// reader is the leader's state for listing and reading the stream.
type reader struct {
	skipped time.Time // when a skipped message was last logged
	ends    Ends
	notices notices
	looking bool   // at the ends of the stream
	unheard uint64 // the last message of the stream when it was looked at, if nothing had been heard of that
	noticed bool   // a notice has arrived since unheard was set
	listing bool
	listed  time.Time        // when the stream was, last
	noted   []*queue.Message // stored meanwhile
	newer   []replacing      // versions whose publishers were faster than their notices

	newest  *queue.Message // that was heard of last; nil once it is read
	reading *queue.Message // that can be handed out, but whose content is being read
	whole   []func()       // wait for that

	share     agentwide.ReadShare
	relisting bool // a listing has failed, and the next try is scheduled
	resuming  bool // see resume
	miscount  int  // see miscounted
}

// recountEvery bounds how often the stream is listed because somebody else has removed messages from it.
const recountEvery = 5 * time.Second

// Stored implements Server.
func (l *leader) Stored(m *queue.Message) {
	if l.q != nil && !l.m.breaks(ruleCut) && l.notices.hear(m.Mark(), l.q.State().Seen) {
		l.stop(errReplaced.Error())
		return
	}
	l.noticed = true
	l.tracked().Stored(m)
	l.stored(m)
}

func (l *leader) stored(m *queue.Message) {
	if l.stopped() || l.q == nil || l.listing {
		l.noted = append(l.noted, m)
		return
	}
	if l.gapBefore(m) {
		if !l.relisting {
			l.list() // some were not heard of
			l.noted = append(l.noted, m)
		}
		return
	}
	l.count(m)
	if l.ready() {
		l.pump()
	}
}

// gapBefore reports whether messages before a new one may have gone unheard.
func (l *leader) gapBefore(m *queue.Message) bool {
	return m.Seq > l.q.Known()+1 || l.notices.doubt && m.Seq > l.q.State().Seen.Seq
}

// count tells the queue of a message that leaves no gap behind the known ones.
func (l *leader) count(m *queue.Message) {
	l.warnOf(m.Line)
	now := l.w.Now()
	if m.Seq > l.q.Known() {
		l.notices.led = now
	}
	l.notices.admit(m.Seq)
	l.q.Stored(m.Line, m.Mark(), m.Plan)
	l.q.Admit(now, m)
	l.q.Sources().Scan(m.Seq, m.Mark(), &m.Source)
	l.newest = m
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
	l.m.log.Warn("a job was published on a subject with an unknown level or a wrongly encoded tenant; the job is still delivered",
		"subject", subject, "level", a.Level, "key", a.Key)
}

// read has messages read that will be needed soon.
func (l *leader) read() {
	l.q.LimitReadAhead(l.share.Update(l.m.o.ReadAhead, l.q.ReadsAhead()))
	for _, r := range l.q.Reads() {
		if l.early(r) {
			continue
		}
		q := l.q
		l.w.Read(r, func(messages []*queue.Message, complete bool, err error) {
			if l.stopped() || l.q != q {
				return
			}
			if heard := l.heardOf(messages); len(heard) < len(messages) {
				messages, complete = heard, true // the read has passed all that is known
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
				if m.Seq > l.q.State().Seen.Seq { // the next leader catches up only on what is newer
					l.saw(m)
				}
				l.warnOfSkipped(r, m)
			}
			l.q.Got(r, messages, complete)
			l.pump()
		})
	}
}

// heardOf leaves out the messages of a read that are newer than all known ones, unless their notices are evidently on the way.
func (l *leader) heardOf(messages []*queue.Message) []*queue.Message {
	if l.notices.flowing(l.w.Now()) {
		return messages
	}
	newest := max(l.q.Known(), l.q.State().Seen.Seq)
	for len(messages) > 0 && messages[len(messages)-1].Seq > newest {
		messages = messages[:len(messages)-1]
	}
	return messages
}

// resume pumps again, behind the events that have arrived, after the queue has stopped early.
func (l *leader) resume() {
	if l.resuming {
		return
	}
	l.resuming = true
	l.w.After(0, func() {
		l.resuming = false
		l.pump()
	})
}

// miscounted reports whether two looks in a row have found the same difference between the stream and the leader's count.
func (l *leader) miscounted(ends Ends) bool {
	before := l.miscount
	l.miscount = 0
	if !l.cleaning && ends.Last == l.q.Known() {
		l.miscount = int(ends.Messages) - l.q.Size()
	}
	return l.miscount != 0 && l.miscount == before
}

// warnOfSkipped logs, at most once a minute, that a search has found a message that the reads had passed.
func (l *leader) warnOfSkipped(r queue.Read, m *queue.Message) {
	if r.Sure && m.Seq <= r.Last && l.q.Waits(m.Seq) && l.w.Now().Sub(l.skipped) > time.Minute {
		l.skipped = l.w.Now()
		l.m.log.Warn("a read has skipped a job; it is delivered late", "seq", m.Seq)
	}
}

// saw shows the queue a message that was read, and that nobody may have heard of. It is to be called before anything is decided about it.
func (l *leader) saw(m *queue.Message) { l.q.Admit(l.w.Now(), m) }

// early answers a read of the message that was heard of last. Its headers say all that a decision needs, so that its content is read while
// the journal is written. It does so for one message at a time: of many, several are read together. A message that this agent has
// published may have come with its content.
func (l *leader) early(r queue.Read) bool {
	m := l.newest
	if m == nil || l.reading != nil && m.Content == nil || r.Max != 1 || r.From != m.Seq || r.Filter == "" || !journal.Covers(r.Filter, m.Line) {
		return false
	}
	l.newest = nil
	if m.Content == nil {
		l.readContent(m)
	}
	l.q.Got(r, []*queue.Message{m}, false)
	l.w.Soon(l.unless(l.pump))
	return true
}

// readContent completes a message that the queue has already.
func (l *leader) readContent(m *queue.Message) {
	l.reading = m
	over := func(found []*queue.Message, _ bool, _ error) {
		if len(found) > 0 && found[0].Stored.Equal(m.Stored) { // else it is gone, or another one has its number
			m.Content = found[0].Content // also after the timeout: the message may still be waiting
		}
		if l.reading != m {
			return
		}
		waiting := l.whole
		l.reading, l.whole = nil, nil
		for _, f := range waiting {
			f()
		}
	}
	l.w.Read(queue.Read{From: m.Seq, Max: 1, Stored: m.Stored}, over)
	l.w.After(l.m.o.Patience/4, func() { over(nil, false, nil) })
}

// complete calls then when the contents of messages are there. A message that could not be read goes back at once, with those
// behind it in the take, so that later takes do not overtake it. It is then read again.
func (l *leader) complete(t *taking, then func()) {
	if l.reading != nil && slices.ContainsFunc(t.got, func(x queue.Taken) bool { return x.Message == l.reading }) {
		l.whole = append(l.whole, func() { l.complete(t, then) })
		return
	}
	if i := slices.IndexFunc(t.got, func(x queue.Taken) bool { return x.Content == nil }); i >= 0 {
		if l.phase == serving { // otherwise a beat tells the next leader
			l.returnUnused(t, t.got[i:])
			l.w.Soon(l.pump)
		}
		t.got = t.got[:i]
	}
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
		case l.stopped() || l.listing:
		case errors.Is(err, ErrNoStream):
			l.stop("the queue's stream does not exist")
		case err != nil || l.m.breaks(ruleSweep):
		case ends.Last < known && !l.m.breaks(ruleCut):
			l.stop("the NATS server has lost the end of the queue's stream")
		case l.unheard > l.q.Known() && !l.noticed: // notices that only lag reveal a gap by themselves
			l.unheard = 0
			l.list()
		case ends.First > l.q.State().Finished.Floor() && l.w.Now().Sub(l.listed) > time.Minute: // others have removed messages that waited
			l.list()
		case l.miscounted(ends) && l.w.Now().Sub(l.listed) > recountEvery:
			l.list()
		case ends.Last > l.q.Known() && l.unheard == 0: // it may be on its way
			l.unheard, l.noticed = ends.Last, false
			l.w.After(l.m.o.Beat/10, l.unless(l.look))
		default:
			l.unheard = 0
			l.ends = ends
		}
	})
}
