package leader

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// unanswered is called when a request that was sent at a time got no answer. Only who was asked is replaced: whoever leads since is
// asked first.
func (m *Member) unanswered(sent time.Time) {
	if m.electing || m.lead != nil || m.closed || m.o.Watch || !m.breaks(ruleStarting) && sent.Before(m.learned) {
		return
	}
	m.name = ""
	m.electing = true
	wait := m.w.Chance(m.o.Beat / 10)
	if m.tries > 0 && !m.breaks(ruleBackoff) {
		wait += m.w.Chance(min(m.o.Patience<<m.tries, time.Minute))
	}
	m.w.After(wait, func() { m.campaign(sent) })
}

// logCannotLead logs why this agent cannot lead although nobody else does. It does so once, until the reason changes.
func (m *Member) logCannotLead(why string) {
	if why != m.troubled && why != faster {
		m.log.Warn("this agent cannot lead the queue; trying again", "reason", why)
	}
	m.troubled = why
}

// campaign tries to write the next record of the journal, which makes this agent the leader, unless it has learnt of another one since it
// asked in vain.
func (m *Member) campaign(asked time.Time) {
	if m.closed {
		return
	}
	m.w.Last(func(data []byte, last uint64, err error) {
		if m.closed || m.lead != nil || err != nil || !m.breaks(ruleStarting) && asked.Before(m.learned) {
			m.electing = false
			return
		}
		term, from := int64(0), uint64(0)
		if data != nil {
			r, err := journal.Decode(data)
			if err != nil {
				m.electing = false
				m.log.Error("this agent cannot lead the queue", "error", err)
				return
			}
			if r.Term > m.term && !m.breaks(ruleStarting) { // news: ask that one first
				m.electing = false
				m.learn(r.Term)
				return
			}
			term, from = r.Term, r.From
			if r.Part != nil && r.Part.Of == 1 {
				from = last // a whole state
			}
		}
		l := &leader{m: m, w: m.w, term: max(m.w.Now().UnixMicro(), term+1, m.term+1)}
		l.last, l.from = last, from
		if !m.breaks(ruleCut) {
			l.w = &pinned{World: m.w, l: l}
		}
		if m.breaks(ruleStarting) {
			l.begin()
			return
		}
		// From now on requests are answered: others need not campaign as well.
		m.lead = l
		m.w.Serve(l, func(err error) {
			switch {
			case l.stopped:
			case err != nil:
				l.stop("requests cannot be heard: " + err.Error())
			default:
				l.begin()
			}
		})
	})
}

// recovery is how long a first try to recover may take, in units of Options.Patience; then others may try. It doubles each time.
const recovery = 16

// giveUp ends a term that leads to nothing. Others come first from now on.
func (l *leader) giveUp(why string) {
	l.m.tries = min(l.m.tries+1, 5)
	l.stop(why)
}

// begin writes the first record of the term, and then recovers.
func (l *leader) begin() {
	l.w.After(recovery*l.m.o.Patience<<l.m.tries, l.unless(func() {
		if !l.ready {
			l.giveUp("it could not read what it needs in time")
		}
	}))
	r := l.record()
	r.Lead, r.Agent = true, l.m.o.Agent
	l.append(r, func() {
		l.m.tries = min(l.m.tries+1, 5)
		l.m.term = l.term
		if l.m.lead == nil { // only without the rule that it is set before
			l.m.lead = l
			l.w.Serve(l, func(error) {})
		}
		l.recover(l.from, nil, func(state *journal.State) {
			l.since = l.m.o.Snapshot / 2 // a state before long, so that the next recovery is short
			l.open(state, l.ends)
		})
	})
}

// recover reads the journal from a record on up to the last known one, and returns the state after it, checked against the stream.
func (l *leader) recover(from uint64, have []journal.Entry, then func(*journal.State)) {
	l.w.Records(from, l.last, func(records []Raw, err error) {
		if l.stopped {
			return
		}
		if errors.Is(err, ErrForbidden) {
			l.giveUp(err.Error())
			return
		}
		for _, raw := range records {
			r, err := journal.Decode(raw.Data)
			if err != nil {
				l.stop(err.Error())
				return
			}
			have = append(have, journal.Entry{Seq: raw.Seq, Record: r})
			from = raw.Seq + 1
		}
		if from <= l.last {
			pause := time.Duration(0)
			if len(records) == 0 {
				pause = l.m.pause()
			}
			l.w.After(pause, l.unless(func() { l.recover(from, have, then) }))
			return
		}
		state, broken := journal.Replay(have)
		if broken != nil {
			l.stop(broken.Error())
			return
		}
		if l.m.breaks(ruleCut) {
			then(state)
			return
		}
		(&inspection{l: l, state: state, then: then}).begin()
	})
}

// open begins to decide.
func (l *leader) open(state *journal.State, ends Ends) {
	l.q = queue.New(l.m.o.Definition, state, l.w.Now())
	l.track()
	l.q.Control(l.m.controls)
	l.deadLetters = l.q.GivenUp()
	l.ends = ends
	if l.cut != nil {
		l.pending = append(l.pending, entry{ops: []journal.Op{*l.cut}})
	}
	// What the leader before was about to remove may still be there.
	l.listing = true // so that what is stored meanwhile is only noted
	list := func() { l.listing = false; l.list() }
	l.clean(state.Cleaning, func() {
		if ends.Last > state.Seen.Seq && len(state.Newest) > 0 {
			l.hear(state.Seen, list)
			return
		}
		list()
	})
}

// Reconnected tells the member that its connection was broken, and stands again. What a leader knows of the streams may be wrong
// then: it recovers in a new term, or another one leads. The last term was not in vain: nobody else began one.
func (m *Member) Reconnected() {
	m.tries = 0
	if m.lead != nil && !m.breaks(ruleCut) {
		m.lead.stop("the connection to NATS was broken")
	}
}
