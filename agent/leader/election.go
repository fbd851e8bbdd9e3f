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
	scheduled    bool              // a campaign is scheduled, and the reasons for its pause still hold
	running      bool              // one is under way
	generation   int               // campaigns so far: each makes those void that are still scheduled
	tries        int               // own terms since another leader last answered
	notBefore    time.Time         // a chosen successor comes first
	handedOverAt time.Time         // when this member last handed the queue over
	holds        map[string]string // why it must not lead, by cause
	gaveUpAt     time.Time         // when it last gave up a term
	loggedReason string            // the last reason why it could not
}

const (
	// lostElection is why an agent does not lead that lost an election.
	lostElection = "another agent was faster"
	// maxBackoffDoublings bounds the doubling of the pause between terms.
	maxBackoffDoublings = 5
	// restoreGraceHeartbeats is how long a deleted journal is left alone, in case a restore follows.
	restoreGraceHeartbeats = 3
)

// resetBackoff forgets the reasons to pause. A campaign that was scheduled with them does not keep a sooner one from being scheduled.
func (e *election) resetBackoff() { e.tries, e.scheduled = 0, false }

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
		m.election.resetBackoff()
		m.failures.clear(leading)
		m.sendHeartbeat() // finds out whether anybody leads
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

// scheduleCampaign is called when a request that was sent at a time got no answer. Only the leader that was asked is replaced: a newer one
// is asked first.
func (m *Member) scheduleCampaign(sent time.Time) {
	e, now := &m.election, m.w.Now()
	m.idle.reset(now)
	if e.scheduled || e.running || m.lead != nil || m.hasNewLeaderSince(sent) {
		return
	}
	m.leaderID, m.reports.relayed = "", nil
	if len(e.holds) > 0 && !m.o.Watch {
		m.failures.record(leading, e.holds[slices.Min(slices.Collect(maps.Keys(e.holds)))], now)
	}
	if !m.mayLead() {
		return
	}
	e.scheduled = true
	wait := m.w.Chance(m.o.Beat/10) + m.failures.backoff(now, m.o.Beat)
	if e.tries > 0 && !m.isDisabled(ruleBackoff) {
		wait += m.w.Chance(min(m.o.Patience<<e.tries, time.Minute))
	}
	begun := e.generation
	m.w.After(max(wait, e.notBefore.Sub(now)), func() {
		if e.generation == begun && !m.hasNewLeaderSince(sent) {
			m.campaign(sent)
		}
	})
}

// hasNewLeaderSince reports whether the member has learnt of another leader since it sent a request.
func (m *Member) hasNewLeaderSince(sent time.Time) bool {
	return sent.Before(m.termLearnedAt) && !m.isDisabled(ruleAskNewerLeader)
}

// reportCannotLead reports why this agent cannot lead although nobody else does. It logs each reason once.
func (m *Member) reportCannotLead(why string) {
	if why == lostElection {
		return
	}
	if why != m.election.loggedReason {
		m.log.Warn("this agent cannot lead the queue; trying again", "reason", why)
	}
	m.election.loggedReason = why
	m.failures.record(leading, why, m.w.Now())
}

// campaign reads the journal's last record, to write the next one.
func (m *Member) campaign(asked time.Time) {
	if m.closed {
		return
	}
	e := &m.election
	e.scheduled, e.running = false, true
	e.generation++
	begun := e.generation
	m.w.Last(func(data []byte, last uint64, err error) {
		if e.generation != begun {
			return // see Reconnected
		}
		head, unreadable := wal.ReadHead(last, data)
		e.running = false
		switch {
		case !m.mayLead() || m.lead != nil || m.hasNewLeaderSince(asked):
		case errors.Is(err, ErrNoStream):
			m.handleMissingJournal()
		case err != nil:
			m.failures.record(leading, "the journal cannot be read: "+err.Error(), m.w.Now())
		case unreadable != nil:
			m.reportCannotLead(unreadable.Error())
		case head.Term > m.term && !m.isDisabled(ruleAskNewerLeader): // news: ask that one first
			m.learnTerm(head.Term)
			m.redirectRequests(m.w.Now().Add(1))
		default:
			m.becomeCandidate(head)
		}
	})
}

// handleMissingJournal makes a journal again that was deleted together with its leader. The first one is made with the queue's other streams.
func (m *Member) handleMissingJournal() {
	const missing = "the queue's journal does not exist: restore the journal from a backup, or run fairlead setup"
	if m.term == 0 || m.failures.duration(leading, m.w.Now()) < restoreGraceHeartbeats*m.o.Beat {
		m.failures.record(leading, missing, m.w.Now())
		return
	}
	m.reportCannotLead(missing)
	m.election.running = true
	m.w.MakeJournal(func(error) { m.election.running = false }) // the next campaign sees whether it worked
}

// newLeader returns a candidate for the term behind a head.
func (m *Member) newLeader(head wal.Head) *leader {
	l := &leader{m: m, w: m.w, term: max(m.w.Now().UnixMicro(), head.Term+1, m.term+1)}
	l.recovery = recovery{head: head, records: wal.Recover(head.From)}
	l.log = wal.New(wal.Config{
		Boot: m.o.Boot, Term: l.term, Snapshot: m.o.Snapshot, Sync: m.o.Sync, MaxPayload: m.w.MaxPayload(),
		Broken: wal.Rules{Resolve: m.isDisabled(ruleResolve), Spill: m.isDisabled(ruleFullStore), Trim: m.isDisabled(ruleTrim)},
	}, head)
	return l
}

// becomeCandidate begins a term. It answers requests from now on, so that others need not campaign as well.
func (m *Member) becomeCandidate(head wal.Head) {
	m.election.running = true
	l := m.newLeader(head)
	l.w = monitoredWorld{m.w, l}
	if !m.isDisabled(ruleDetectTruncation) {
		l.w = &streamGuard{World: l.w, l: l}
	}
	if m.isDisabled(ruleAskNewerLeader) {
		l.beginTerm()
		return
	}
	m.lead = l
	m.w.Serve(l, func(err error) {
		switch {
		case l.isStopped():
		case err != nil:
			l.stop("the agent cannot subscribe to the requests of other agents: " + err.Error())
		default:
			l.beginTerm()
		}
	})
}

// handleElected notes that this member's own term has begun to serve.
func (m *Member) handleElected() {
	m.election.running = false
	m.leaderID = m.o.Agent
	m.failures.clear(leading)
	m.abandonRequests()
	m.notifyLeaderChange()
	m.sendFirstHeartbeat()
}

// Reconnected tells the member that its connection was broken, and stands again. What a leader knows of the streams may be wrong
// then: it recovers in a new term, or another one leads. The last term was not in vain: nobody else began one.
func (m *Member) Reconnected() {
	m.election.resetBackoff()
	if m.lead != nil && !m.isDisabled(ruleDetectTruncation) {
		m.lead.stop("the connection to NATS was broken")
	}
	m.failures.clear(leading)
	m.idle.reset(m.w.Now())
	if m.lead == nil && m.leaderID == "" && !m.closed { // a campaign may wait for an answer that was lost with the connection
		m.election.generation++
		m.election.running = false
		m.sendHeartbeat()
	}
}
