package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// This file has the rules for a job whose app outlives its agent. DESIGN.md has the reasons.

// The errors of an attempt that the clean stop of an agent has ended. The journal keeps them, so they must not change.
const (
	CutOff = "the agent stopped while the job was running"
	// CutOffWithoutSession says that the app could not be told, and may still be running the job. If it calls with its
	// token before the job starts again, its delivery is reinstated.
	CutOffWithoutSession = "the agent stopped, and the worker had no session"
)

// liveSilence is how long an agent may have been silent, and still counts as alive when a new consumer lease begins.
const liveSilence = 3 * time.Second

// Adopt transfers a running job to another agent process, because the job's app has reconnected to that agent. The
// token argument identifies the original delivery, and stays valid. The "by" argument identifies the new holder. Adopt
// returns false if job seq is not running under that token, or is being revoked.
func (q *Queue) Adopt(now time.Time, seq uint64, token, by journal.Delivery) bool {
	return q.StatusOf(now, seq, token) == OK && q.transfer(now, seq, token, by, false)
}

// Inherit is like [Queue.Adopt], for a job that the previous agent has left in a clean stop. It also transfers a job whose
// time limit has passed. Only the new agent can find out whether that job ran for so long, or was cut off by the stop.
func (q *Queue) Inherit(now time.Time, seq uint64, token, by journal.Delivery) bool {
	status := q.StatusOf(now, seq, token)
	r, out := q.state.Out[seq]
	return (status == OK || out && r.Token() == token) && q.transfer(now, seq, token, by, false)
}

// KindOf returns the kind of the running job seq. It is "" if the job has none, or if an earlier leader has started it.
func (q *Queue) KindOf(seq uint64) string { return q.usage.kindOf[seq] }

// Leave is like [Queue.Adopt], for an agent that is about to stop cleanly. If no other agent adopts the job within
// ack_wait, the job returns to the queue, and its attempt is excused.
func (q *Queue) Leave(now time.Time, seq uint64, token, by journal.Delivery) bool {
	return q.StatusOf(now, seq, token) == OK && q.transfer(now, seq, token, by, true)
}

func (q *Queue) transfer(now time.Time, seq uint64, token, by journal.Delivery, left bool) bool {
	r := q.state.Out[seq]
	if left && r.Boot != by.Boot {
		return false // the next agent has adopted it already
	}
	q.lastHeard[by.Boot] = now
	if r.Boot == by.Boot && r.Take >= by.Take {
		return true // a repeated or outdated request
	}
	r.Terms.Left = left
	q.decide(journal.Op{Kind: journal.Out, Seq: seq, Line: r.Line, Delivery: by, Origin: token, Attempt: r.Attempt, Fence: r.Fence, Plain: r.Plain, Terms: r.Terms})
	return true
}

// reinstate undoes the return of job seq, if its error is [CutOffWithoutSession] and the token is that of the attempt.
// The job then runs as if its agent had left it. It has no time limit, because the journal has forgotten that.
func (q *Queue) reinstate(now time.Time, seq uint64, token journal.Delivery) {
	b := q.state.Back[seq]
	if b.Why != CutOffWithoutSession || b.From != token || !q.jobs.IsReady(seq) {
		return
	}
	b.Past.Excused -= min(b.Past.Excused, 1)
	q.decide(journal.Op{Kind: journal.Back, Seq: seq, Line: b.Line, Attempt: b.Attempt, Why: b.Why, Past: b.Past})
	q.decide(journal.Op{Kind: journal.Out, Seq: seq, Line: b.Line, Delivery: token, Attempt: b.Attempt, Plain: b.Plain, Terms: journal.Terms{Started: q.at, Left: true}, At: b.Expires})
	q.lastHeard[token.Boot] = now
	j := q.jobs.Get(seq)
	q.countRunning(j)
	q.refreshTenant(shareOfJob(j).tenant)
}

// outlivesLease reports whether the running job r goes on although the agent boot begins a new consumer lease. It does if
// it waits for an adoption, or if a live agent has adopted it.
func (q *Queue) outlivesLease(now time.Time, r *journal.Running, boot string) bool {
	return r.Terms.Left || r.Token() != r.Delivery && (r.Boot == boot || now.Sub(q.lastHeard[r.Boot]) < liveSilence)
}
