package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// Holding identifies a delivery that an agent's app is working on. Agents list these in their heartbeats, and the
// leader's answer lists the deliveries that the agent must give up.
type Holding struct {
	Seq       uint64 `json:"seq"`
	Take      uint64 `json:"take"`
	Cancelled bool   `json:"cancelled,omitempty"` // in an answer: the job was cancelled
	// Elsewhere is true in an answer if the app has reconnected to another agent, and has extended or acked the
	// delivery there.
	Elsewhere bool `json:"elsewhere,omitempty"`
	TimedOut  bool `json:"timed_out,omitempty"` // in an answer: the attempt ran past its time limit
	// Keep is true in an answer if the delivery keeps its slot for now. The slot is freed when the delivery is settled,
	// a later answer ends it, or a heartbeat no longer lists it. In a heartbeat, Keep says that the app has been told
	// to stop.
	Keep bool `json:"keep,omitempty"`
}

// Beat is the heartbeat that each agent sends to the leader once a second. Boot is the id of the agent's incarnation,
// that is, of this run of its process.
type Beat struct {
	Boot string `json:"boot"`
	// Open is the number of the agent's oldest unanswered request for jobs, or of its next request if all are answered.
	// The jobs that were sent in answer to earlier requests have either arrived or never will.
	Open uint64    `json:"open"`
	Held []Holding `json:"held,omitempty"`
}

// Beat handles an agent's heartbeat by comparing the deliveries that it lists with the queue's records. Jobs that were
// lost on their way to the agent are requeued without using an attempt. Beat returns the deliveries that the agent
// holds and must give up.
func (q *Queue) Beat(now time.Time, b *Beat) (revoked []Holding) {
	q.lastHeard[b.Boot] = now
	q.advance(now)
	agreed := 0
	for _, h := range b.Held {
		r, out := q.jobs.Delivery(h.Seq)
		switch ours := out && r.Boot == b.Boot; {
		case ours && r.Take == h.Take:
			if agreed++; !h.Keep && q.jobs.IsRevoking(h.Seq) {
				q.jobs.Get(h.Seq).Told = true
				revoked = append(revoked, q.revocation(h.Seq, h.Take))
			}
		case !ours || r.Take < b.Open: // otherwise a newer delivery of the job is on its way to this agent
			by, why := q.state.FinishedBy(h.Seq)
			own := journal.Delivery{Boot: b.Boot, Take: h.Take}
			// An agent keeps the slot of a cancelled job, but this delivery may have been settled at another agent. So
			// this answer makes the agent tell its app of the cancellation, and the answer to its next heartbeat ends
			// the delivery.
			tell := why == journal.Cancelled && !h.Keep
			elsewhere := out && r.Token() == own || !out && by == own && !tell
			revoked = append(revoked, Holding{Seq: h.Seq, Take: h.Take, Cancelled: tell, Keep: tell, Elsewhere: elsewhere})
		}
	}
	if agreed < q.jobs.Holds(b.Boot) {
		q.reclaim(b)
	}
	return revoked
}

// maxReclaimedPerBeat limits how many deliveries one heartbeat takes back. It exceeds the number of jobs in a few lost
// answers.
const maxReclaimedPerBeat = 4 * maxPerStep

// reclaim takes back the deliveries that the queue has recorded for an agent, but that its heartbeat b does not list.
// That uses no attempt, unless the job was revoked or adopted, which shows that an app had it. Beyond
// maxReclaimedPerBeat deliveries, reclaim leaves the rest to later heartbeats.
//
// It skips the deliveries for requests from b.Open on. Those may still be in transit, and taking them back would give a
// job to two apps.
func (q *Queue) reclaim(b *Beat) {
	takes := make(map[uint64]uint64, len(b.Held))
	for _, h := range b.Held {
		takes[h.Seq] = h.Take
	}
	left := q.jobs.Holds(b.Boot) - maxReclaimedPerBeat
	for seq := range q.jobs.HeldBy(b.Boot) {
		if q.jobs.Holds(b.Boot) == left {
			return
		}
		switch r, _ := q.jobs.Delivery(seq); {
		case r.Take >= b.Open || takes[seq] == r.Take:
		case q.jobs.Get(seq).Told, // an older agent drops a revoked job as soon as it is told
			r.Token() != r.Delivery: // an app has the job, but the repeated request to adopt it came too late
			q.endDelivery(&r, Settlement{Seq: seq, Result: TimedOut})
		default:
			q.endDelivery(&r, Settlement{Seq: seq, Result: Unused, Reason: "it did not arrive"})
		}
	}
}

// markLost ends the delivery of job seq as lost in a crash, because its agent is gone. Set alone if that agent had no
// other job; the crash then counts as this job's own.
func (q *Queue) markLost(seq uint64, alone bool, why string) {
	r, _ := q.jobs.Delivery(seq)
	how := Settlement{Seq: seq, Result: Lost, Crashed: true, Reason: why}
	if alone {
		how.Witness = SawNobody
	}
	q.endDelivery(&r, how)
}

// Heard records that the agent incarnation boot is alive, which restarts its ack_wait timeout.
func (q *Queue) Heard(now time.Time, boot string) { q.lastHeard[boot] = now }

// Listen restarts the ack_wait timeout of all agents. Call it after the leader was frozen or disconnected, because the
// agents' silence during that time says nothing about them.
func (q *Queue) Listen(now time.Time) {
	for boot := range q.lastHeard { // order does not matter: the entries are independent
		q.lastHeard[boot] = now
	}
}

// GiveUp takes back the jobs of agents that have been silent for longer than the queue's ack_wait, and returns the ids
// of those agent incarnations. Each delivery counts as lost in a crash: it uses an attempt, which may be exempt from
// max_attempts. Call GiveUp once a second, because it also does the queue's periodic work. Work that does not fit in
// one step is left to [Queue.Chores].
func (q *Queue) GiveUp(now time.Time) (silent []string) {
	q.advance(now)
	if q.jobs.Loading() { // the table does not know yet which agent has which job
		return nil
	}
	for boot, heard := range q.lastHeard { // sorted below
		if now.Sub(heard) <= q.def.AckWait {
			continue
		}
		delete(q.lastHeard, boot)
		if q.jobs.Holds(boot) > 0 {
			silent = append(silent, boot)
		}
	}
	slices.Sort(silent)
	for _, boot := range silent {
		q.silent = append(q.silent, silentAgent{boot, q.jobs.Holds(boot) == 1})
	}
	q.Chores(now)
	q.isolation.tick(q.lastHeard)
	q.locks.tick()
	q.recount()
	return silent
}

// silentAgent is an agent incarnation that has missed its heartbeats, and whose jobs are being taken back.
type silentAgent struct {
	boot  string
	alone bool // the agent had only one job
}

// reclaimFromSilent takes back one batch of the jobs of agents that have missed their heartbeats, and reports whether
// none is left. An agent that is heard from again in the meantime keeps the jobs that it still has.
func (q *Queue) reclaimFromSilent() bool {
	for left := maxPerStep; len(q.silent) > 0; q.silent = q.silent[1:] {
		if _, heard := q.lastHeard[q.silent[0].boot]; heard {
			continue
		}
		for seq := range q.jobs.HeldBy(q.silent[0].boot) {
			if left == 0 {
				return false
			}
			left--
			q.markLost(seq, q.silent[0].alone, "its agent has died, or was disconnected for "+q.def.AckWait.String())
		}
	}
	return true
}

// Adopt transfers a running delivery to another agent incarnation, because the job's app has reconnected to that agent.
// token identifies the original delivery and stays valid; by identifies the new holder. Adopt returns false if job seq
// is not running under that token, or is being revoked.
func (q *Queue) Adopt(now time.Time, seq uint64, token, by journal.Delivery) bool {
	q.advance(now)
	r, out := q.state.Out[seq]
	if !out || r.Token() != token || q.jobs.IsRevoking(seq) {
		return false
	}
	q.lastHeard[by.Boot] = now
	if r.Boot == by.Boot && r.Take >= by.Take {
		return true // a repeated or outdated request
	}
	q.decide(journal.Op{Kind: journal.Out, Seq: seq, Line: r.Line, Delivery: by, Origin: token, Attempt: r.Attempt, Fence: r.Fence, Plain: r.Plain, Terms: r.Terms})
	return true
}

// Tenure checks the fencing token of a single active consumer, and returns false if it is stale. A newer token starts a
// new lease epoch, and marks all running jobs as lost, except those that the calling agent incarnation boot has
// adopted. The app goes on with an adopted job, and the next job waits for it.
func (q *Queue) Tenure(now time.Time, fence uint64, boot string) bool {
	if fence <= q.state.Fence {
		return fence == q.state.Fence
	}
	q.decide(journal.Op{Kind: journal.Fence, Fence: fence})
	q.advance(now)
	for _, seq := range slices.Concat(slices.Sorted(maps.Keys(q.state.Out)), slices.Sorted(maps.Keys(q.state.Ledger.Revoked))) {
		q.jobs.Get(seq) // load the job, in case it is not indexed yet
	}
	for j := range q.inFlight() { // a clean hand-over leaves no job running, so this loss uses an attempt
		if r, _ := q.jobs.Delivery(j.Seq); r.Boot != boot || r.Token() == r.Delivery {
			q.markLost(j.Seq, true, "the queue's single active consumer has died, or has lost its lease")
		}
	}
	return true
}
