package leader

import (
	"github.com/fairlead/fairlead/agent/internal/member/inflight"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// Adopt transfers the running job seq to this agent from the agent process that delivered it. The token identifies that
// original delivery, and stays valid. Adopt retries until the leader answers, and passes the result to the callback.
func (m *Member) Adopt(seq uint64, token journal.Delivery, done func(queue.Status)) {
	m.Transfer(Adopt{Seq: seq, Token: token}, func(status queue.Status, _ *inflight.Job, _ *inflight.Attempt) { done(status) })
}

// Transfer is like [Member.Adopt], but takes the whole request, whose number it fills in. With the status ok, the callback
// also gets the job's slot and its attempt. The attempt is nil if the leader is too old to say.
func (m *Member) Transfer(r Adopt, done func(queue.Status, *inflight.Job, *inflight.Attempt)) {
	m.lastTakeNo++
	r.No = m.lastTakeNo
	// The adoption counts as an open take until it is answered. The leader may have agreed although its answer was
	// lost, and a heartbeat would then make it take the job back.
	m.openTakes[r.No] = false
	m.sendAdopt(&r, done)
}

func (m *Member) sendAdopt(r *Adopt, done func(queue.Status, *inflight.Job, *inflight.Attempt)) {
	m.ask(Request{Adopt: r}, func(a *Answer) {
		if a == nil || a.State == Wait {
			m.w.After(m.retryDelay(), func() { m.sendAdopt(r, done) })
			return
		}
		delete(m.openTakes, r.No)
		var job *inflight.Job
		if a.Statuses[0] == queue.OK {
			job = m.held.Adopt(r.Seq, r.Token, r.No, a.Attempt)
		}
		done(a.Statuses[0], job, a.Attempt)
	}, nil)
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
	}
	a := Answer{Statuses: []queue.Status{queue.OK}}
	if transfer(now, r.Adopt.Seq, r.Adopt.Token, journal.Delivery{Boot: r.Boot, Take: r.Adopt.No}) {
		running := l.q.State().Out[r.Adopt.Seq]
		a.Attempt = &inflight.Attempt{Number: running.Attempt, Past: running.Past, TimeLimit: running.Terms.Timeout}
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
