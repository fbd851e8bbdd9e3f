package leader

import (
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// transfers holds a member's adoptions until the leader has answered them. After a restart, there is one for each running
// job. So only one of them looks for a leader. The others follow in batches, each of which shares a journal record.
type transfers struct {
	waiting   []transfer
	inFlight  int
	hasLeader bool // the last request was answered
	pausing   bool // a retry is scheduled
}

// transfer is one call of [Member.Transfer].
type transfer struct {
	request *Adopt
	done    func(queue.Status, *inflight.Job, *inflight.Attempt)
}

// window returns how many requests may be in flight.
func (ts *transfers) window() int {
	if ts.hasLeader {
		return MaxSettle
	}
	return 1
}

// Adopt transfers the running job seq to this agent from the agent process that delivered it. The token identifies that
// original delivery, and stays valid. Adopt retries until the leader answers, and passes the result to the callback.
func (m *Member) Adopt(seq uint64, token journal.Delivery, done func(queue.Status)) {
	m.Transfer(Adopt{Seq: seq, Token: token}, func(status queue.Status, _ *inflight.Job, _ *inflight.Attempt) { done(status) })
}

// Transfer is like [Member.Adopt], but takes the whole request, whose number it fills in. With the status ok, the callback
// also gets the job's slot and its attempt.
func (m *Member) Transfer(r Adopt, done func(queue.Status, *inflight.Job, *inflight.Attempt)) {
	m.lastTakeNo++
	r.No = m.lastTakeNo
	// The adoption counts as an open take until it is answered. The leader may have agreed although its answer was
	// lost, and a heartbeat would then make it take the job back.
	m.openTakes[r.No] = false
	m.transfers.waiting = append(m.transfers.waiting, transfer{&r, done})
	m.sendTransfers()
}

// sendTransfers sends as many of the waiting transfers as may be in flight.
func (m *Member) sendTransfers() {
	ts := &m.transfers
	for len(ts.waiting) > 0 && !ts.pausing && ts.inFlight < ts.window() && !m.closed {
		t := ts.waiting[0]
		ts.waiting[0], ts.waiting = transfer{}, ts.waiting[1:]
		ts.inFlight++
		m.ask(Request{Adopt: t.request}, func(a *Answer) { m.handleTransferAnswer(t, a) }, nil)
	}
}

// flushLeaves sends all waiting requests that leave a job, because the member is about to close.
func (m *Member) flushLeaves() {
	for _, t := range m.transfers.waiting {
		if t.request.Leave {
			m.ask(Request{Adopt: t.request}, func(*Answer) {}, nil)
		}
	}
}

// handleTransferAnswer completes a transfer, or queues it again if no leader was ready.
func (m *Member) handleTransferAnswer(t transfer, a *Answer) {
	ts, r := &m.transfers, t.request
	ts.inFlight--
	if ts.hasLeader = a != nil && a.State != Wait; !ts.hasLeader {
		ts.waiting = append(ts.waiting, t)
		if !ts.pausing {
			ts.pausing = true
			m.w.After(m.retryDelay(), func() {
				ts.pausing = false
				m.sendTransfers()
			})
		}
		return
	}
	delete(m.openTakes, r.No)
	var job *inflight.Job
	if a.Statuses[0] == queue.OK {
		job = m.held.Adopt(r.Seq, r.Token, r.No, a.Attempt)
	}
	t.done(a.Statuses[0], job, a.Attempt)
	m.w.Soon(m.sendTransfers) // not within the callback of a leader in this process
}

// handleAdopt transfers a running job to the agent that sent the request. If the job's delivery has already ended, it
// refuses, and replies with the reason.
//
// Before it sends a refusal, the leader writes a journal record to prove that it still leads. A deposed leader could
// refuse wrongly, because it does not know what its successor has delivered.
func (l *leader) handleAdopt(r *Request, reply func(*Answer)) {
	now, transfer := l.w.Now(), l.q.Adopt
	if r.Adopt.Leave {
		transfer = l.q.Leave
	} else if r.Adopt.Inherit {
		transfer = l.q.Inherit
	}
	a := Answer{Statuses: []queue.Status{queue.OK}}
	if transfer(now, r.Adopt.Seq, r.Adopt.Token, journal.Delivery{Boot: r.Boot, Take: r.Adopt.No}) {
		running := l.q.State().Out[r.Adopt.Seq]
		a.Attempt = &inflight.Attempt{Number: running.Attempt, Past: running.Past, TimeLimit: running.Terms.Timeout}
		a.Attempt.Line, a.Attempt.Lock, a.Attempt.Kind = running.Line, l.q.State().Locks[r.Adopt.Seq], l.q.KindOf(r.Adopt.Seq)
		if r.Adopt.Kind != nil {
			l.q.LearnKind(r.Adopt.Seq, *r.Adopt.Kind)
		}
		if running.Terms.Started != 0 {
			a.Attempt.Elapsed = max(now.Sub(running.Terms.Started.Time()), 0)
		}
	} else {
		if a.Statuses[0] = l.q.StatusOf(now, r.Adopt.Seq, r.Adopt.Token); a.Statuses[0] == queue.OK {
			a.Statuses[0] = queue.Expired // the job runs at the next agent
		}
		l.proveLeadership()
	}
	l.commit(func() { reply(l.stampAnswer(a)) })
}
