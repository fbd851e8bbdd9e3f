package leader

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/wal"
)

// election holds an agent's state for its attempts to become the queue's leader.
type election struct {
	scheduled    bool              // a campaign is scheduled, and its backoff still applies
	running      bool              // a campaign is in progress
	generation   int               // counts campaigns; each cancels those scheduled before it
	tries        int               // this member's terms since another leader last answered
	notBefore    time.Time         // no campaign before this time, so a chosen successor can win
	handedOverAt time.Time         // when this member last handed the queue over
	holds        map[string]string // the reasons why this member must not lead, by cause
	gaveUpAt     time.Time         // when this member last gave up a term
	loggedReason string            // the last logged reason why it could not lead
}

const (
	// lostElection is the reason that a candidate gives when another agent has won. It is not reported as a problem.
	lostElection = "another agent was faster"
	// maxBackoffDoublings limits how often the backoff between a member's terms doubles.
	maxBackoffDoublings = 5
	// restoreGraceHeartbeats is how long a member waits before it recreates a deleted journal, in case a restore is
	// about to bring the journal back.
	restoreGraceHeartbeats = 3
)

// resetBackoff clears the delay that this agent waits before it tries to become the leader. If an attempt is already
// scheduled with the old, longer delay, a new attempt can now be scheduled ahead of it.
func (e *election) resetBackoff() { e.tries, e.scheduled = 0, false }

func (m *Member) mayLead() bool { return !m.closed && !m.o.Watch && len(m.election.holds) == 0 }

// Hold keeps this agent from leading the queue, and makes it resign if it leads now. Several holds can be in force at
// once, and the "cause" argument is the key that identifies each one. The "why" argument is the explanation for
// operators. Pass an empty explanation to lift the hold.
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
		m.sendHeartbeat() // starts an election if no leader answers
	}
}

// resign gives up the leadership if this agent has it, and wakes the agents that are waiting for work. It then calls
// the callback.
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

// scheduleCampaign schedules an attempt to become the leader, after a random backoff. Call it when a request to the
// leader got no answer, and pass the time at which that request was sent.
//
// It does nothing if this agent has learned of a newer leader since that time. The newer leader must be asked first, or
// agents that start together would keep replacing each other.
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

// hasNewLeaderSince reports whether this agent has learned of a new leader after the given time.
func (m *Member) hasNewLeaderSince(sent time.Time) bool {
	return sent.Before(m.termLearnedAt) && !m.isDisabled(ruleAskNewerLeader)
}

// reportCannotLead records why this agent cannot become the leader of a queue that has none. It also logs the reason,
// unless it is the same as the one logged last.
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

// campaign tries to make this agent the queue's leader. It reads the journal's last record, and then tries to write the
// next one. The argument is the time at which the agent sent the unanswered request that prompted the attempt.
//
// If the last record comes from a leader that this agent did not know of, the agent sends its requests to that leader
// instead of deposing it.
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
			return // Reconnected has cancelled this campaign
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
		case head.Term > m.term && !m.isDisabled(ruleAskNewerLeader): // a newer leader exists: ask it first
			m.learnTerm(head.Term)
			m.redirectRequests(m.w.Now().Add(1))
		default:
			m.becomeCandidate(head)
		}
	})
}

// handleMissingJournal reports that the queue's journal does not exist, and recreates the journal after a grace period.
// It recreates the journal only if this agent has seen the queue have a leader before, because the first journal is
// created together with the queue's other streams.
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

// newLeader returns a leader that has yet to win its election. The head argument is the journal's last record. The new
// term (period of leadership) is numbered with the current time in microseconds, raised if necessary so that it exceeds
// every known term.
func (m *Member) newLeader(head wal.Head) *leader {
	l := &leader{m: m, w: m.w, term: max(m.w.Now().UnixMicro(), head.Term+1, m.term+1)}
	l.recovery = recovery{head: head, records: wal.Recover(head.From)}
	l.log = wal.New(wal.Config{
		Boot: m.o.Boot, Term: l.term, Snapshot: m.o.Snapshot, Sync: m.o.Sync, MaxPayload: m.w.MaxPayload(),
		Disabled: wal.Rules{Resolve: m.isDisabled(ruleResolve), Spill: m.isDisabled(ruleFullStore), Trim: m.isDisabled(ruleTrim)},
	}, head)
	l.log.Inherit(m.o.Unwritten)
	return l
}

// becomeCandidate stands for election as the queue's leader. It subscribes to the queue's requests, and then tries to
// write the first journal record of a new term. Meanwhile the candidate answers requests with the state [Wait], so that
// other agents do not stand for election too.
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

// handleElected updates the member's state when its own agent starts serving as the leader. It fails the pending
// requests that were sent to the previous leader, so that their callers retry.
func (m *Member) handleElected() {
	m.election.running = false
	m.leaderID = m.o.Agent
	m.failures.clear(leading)
	m.abandonRequests()
	m.notifyLeaderChange()
	m.sendFirstHeartbeat()
}

// Reconnected tells the member that its NATS connection was lost and is back.
//
// If this agent leads the queue, it stops leading, because the server might have lost writes meanwhile. The next
// leader, which can be this agent again, checks the streams for such losses while it recovers. The election backoff is
// reset, because this agent did not lose its leadership to another agent.
func (m *Member) Reconnected() {
	m.election.resetBackoff()
	if m.lead != nil && !m.isDisabled(ruleDetectTruncation) {
		m.lead.stop("the connection to NATS was broken")
	}
	m.failures.clear(leading)
	m.idle.reset(m.w.Now())
	// A campaign may be waiting for an answer that was lost with the connection.
	if m.lead == nil && m.leaderID == "" && !m.closed {
		m.election.generation++
		m.election.running = false
		m.sendHeartbeat()
	}
}
