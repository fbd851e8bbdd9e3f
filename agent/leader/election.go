package leader

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/wal"
)

// election is a member's standing as a candidate.
type election struct {
	planned   bool              // a campaign is scheduled, and the reasons for its pause still hold
	running   bool              // one is under way
	begun     int               // campaigns so far: each makes those void that are still scheduled
	tries     int               // own terms since another leader last answered
	notBefore time.Time         // a chosen successor comes first
	yielded   time.Time         // when this member last handed the queue over
	holds     map[string]string // why it must not lead, by cause
	failed    time.Time         // when it last gave up a term
	logged    string            // the last reason why it could not
}

const (
	// faster is why an agent does not lead that lost an election.
	faster = "another agent was faster"
	// mostTries bounds the doubling of the pause between terms.
	mostTries = 5
	// restoreBeats is how long a deleted journal is left alone, in case a restore follows.
	restoreBeats = 3
)

// afresh forgets the reasons to pause. A campaign that was scheduled with them does not keep a sooner one from being scheduled.
func (e *election) afresh() { e.tries, e.planned = 0, false }

func (m *Member) mayLead() bool { return !m.closed && !m.o.Watch && len(m.election.holds) == 0 }

// Hold keeps the member from leading, and has it resign if it leads. why is a sentence for operators; "" lifts the hold of that cause.
func (m *Member) Hold(cause, why string) {
	holds := m.election.holds
	switch {
	case why != "":
		holds[cause] = why
		m.resign(func() {})
	case holds[cause] != "":
		delete(holds, cause)
		m.election.afresh()
		m.failures.clear(leading)
		m.sendBeat() // finds out whether anybody leads
	}
}

// resign ends this member's term, if it has one, and tells those who wait for work.
func (m *Member) resign(done func()) {
	l := m.lead
	if l == nil {
		done()
		return
	}
	l.resign(func() {
		l.wakeAll()
		done()
	})
}

// unanswered is called when a request that was sent at a time got no answer. Only the leader that was asked is replaced: a newer one
// is asked first.
func (m *Member) unanswered(sent time.Time) {
	e, now := &m.election, m.w.Now()
	m.lull.end(now)
	if e.planned || e.running || m.lead != nil || m.outdated(sent) {
		return
	}
	m.name, m.reports.relayed = "", nil
	if len(e.holds) > 0 && !m.o.Watch {
		m.failures.note(leading, e.holds[slices.Min(slices.Collect(maps.Keys(e.holds)))], now)
	}
	if !m.mayLead() {
		return
	}
	e.planned = true
	wait := m.w.Chance(m.o.Beat/10) + m.failures.backoff(now, m.o.Beat)
	if e.tries > 0 && !m.breaks(ruleBackoff) {
		wait += m.w.Chance(min(m.o.Patience<<e.tries, time.Minute))
	}
	begun := e.begun
	m.w.After(max(wait, e.notBefore.Sub(now)), func() {
		if e.begun == begun && !m.outdated(sent) {
			m.campaign(sent)
		}
	})
}

// outdated reports whether the member has learnt of another leader since it sent a request.
func (m *Member) outdated(sent time.Time) bool {
	return sent.Before(m.learned) && !m.breaks(ruleStarting)
}

// cannotLead reports why this agent cannot lead although nobody else does. It logs each reason once.
func (m *Member) cannotLead(why string) {
	if why == faster {
		return
	}
	if why != m.election.logged {
		m.log.Warn("this agent cannot lead the queue; trying again", "reason", why)
	}
	m.election.logged = why
	m.failures.note(leading, why, m.w.Now())
}

// campaign reads the journal's last record, to write the next one.
func (m *Member) campaign(asked time.Time) {
	if m.closed {
		return
	}
	e := &m.election
	e.planned, e.running = false, true
	e.begun++
	begun := e.begun
	m.w.Last(func(data []byte, last uint64, err error) {
		if e.begun != begun {
			return // see Reconnected
		}
		head, unreadable := wal.ReadHead(last, data)
		e.running = false
		switch {
		case !m.mayLead() || m.lead != nil || m.outdated(asked):
		case errors.Is(err, ErrNoStream):
			m.missJournal()
		case err != nil:
			m.failures.note(leading, "the journal cannot be read: "+err.Error(), m.w.Now())
		case unreadable != nil:
			m.cannotLead(unreadable.Error())
		case head.Term > m.term && !m.breaks(ruleStarting): // news: ask that one first
			m.learn(head.Term)
			m.redirect(m.w.Now().Add(1))
		default:
			m.stand(head)
		}
	})
}

// missJournal makes a journal again that was deleted together with its leader. The first one is made with the queue's other streams.
func (m *Member) missJournal() {
	const missing = "the queue's journal does not exist: restore the journal from a backup, or run fairlead setup"
	if m.term == 0 || m.failures.lasted(leading, m.w.Now()) < restoreBeats*m.o.Beat {
		m.failures.note(leading, missing, m.w.Now())
		return
	}
	m.cannotLead(missing)
	m.election.running = true
	m.w.MakeJournal(func(error) { m.election.running = false }) // the next campaign sees whether it worked
}

// newLeader returns a candidate for the term behind a head.
func (m *Member) newLeader(head wal.Head) *leader {
	l := &leader{m: m, w: m.w, term: max(m.w.Now().UnixMicro(), head.Term+1, m.term+1)}
	l.recovery = recovery{head: head, records: wal.Recover(head.From)}
	l.log = wal.New(wal.Config{
		Boot: m.o.Boot, Term: l.term, Snapshot: m.o.Snapshot, Sync: m.o.Sync, MaxPayload: m.w.MaxPayload(),
		Broken: wal.Rules{Resolve: m.breaks(ruleResolve), Spill: m.breaks(ruleRoom), Trim: m.breaks(ruleTrim)},
	}, head)
	return l
}

// stand begins a term. It answers requests from now on, so that others need not campaign as well.
func (m *Member) stand(head wal.Head) {
	m.election.running = true
	l := m.newLeader(head)
	l.w = observed{m.w, l}
	if !m.breaks(ruleCut) {
		l.w = &pinned{World: l.w, l: l}
	}
	if m.breaks(ruleStarting) {
		l.begin()
		return
	}
	m.lead = l
	m.w.Serve(l, func(err error) {
		switch {
		case l.stopped():
		case err != nil:
			l.stop("the agent cannot subscribe to the requests of other agents: " + err.Error())
		default:
			l.begin()
		}
	})
}

// elected notes that this member's own term has begun to serve.
func (m *Member) elected() {
	m.election.running = false
	m.name = m.o.Agent
	m.failures.clear(leading)
	m.abandon()
	m.leaderChanged()
	m.greet()
}

// Reconnected tells the member that its connection was broken, and stands again. What a leader knows of the streams may be wrong
// then: it recovers in a new term, or another one leads. The last term was not in vain: nobody else began one.
func (m *Member) Reconnected() {
	m.election.afresh()
	if m.lead != nil && !m.breaks(ruleCut) {
		m.lead.stop("the connection to NATS was broken")
	}
	m.failures.clear(leading)
	m.lull.end(m.w.Now())
	if m.lead == nil && m.name == "" && !m.closed { // a campaign may wait for an answer that was lost with the connection
		m.election.begun++
		m.election.running = false
		m.sendBeat()
	}
}
