package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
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

// Beat handles an agent's heartbeat. It compares the deliveries that the heartbeat lists with those that the queue has
// recorded for that agent. Jobs that were lost on their way to the agent are requeued without using an attempt. The
// result lists the deliveries that the agent still has, but must give up.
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

// reclaim takes back the jobs that the queue has recorded as delivered to an agent, but that are missing from the
// agent's heartbeat. Such a job normally never reached an app, so no attempt is used. A job that was revoked or
// transferred between agents did reach an app, so it uses an attempt. One call takes back at most maxReclaimedPerBeat
// jobs, and leaves the rest to later heartbeats.
//
// Jobs that were sent in answer to request number b.Open or a later request are skipped. They might still be in
// transit, so taking them back could give a job to two apps.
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
		case q.jobs.Get(seq).Told, // its agent has dropped it after the revocation
			r.Token() != r.Delivery: // an app has the job, but the repeated request to adopt it came too late
			q.endDelivery(&r, Settlement{Seq: seq, Result: TimedOut})
		default:
			q.endDelivery(&r, Settlement{Seq: seq, Result: Unused, Reason: notArrived})
		}
	}
}

// markLost ends the delivery of job seq because its agent is gone, and counts the delivery as lost in a crash. Pass
// true for "alone" if the agent had no other job. The crash is then blamed on this job. If the agent has left the job in
// a clean stop, there was no crash, and the attempt is excused.
func (q *Queue) markLost(seq uint64, alone bool, why string) {
	r, _ := q.jobs.Delivery(seq)
	how := Settlement{Seq: seq, Result: Lost, Crashed: true, Reason: why}
	if r.Terms.Left {
		how = Settlement{Seq: seq, Result: Lost, Stop: AgentStop, Reason: CutOff}
	} else if alone {
		how.Witness = SawNobody
	}
	q.endDelivery(&r, how)
}

// Heard tells the queue that an agent is alive, which restarts that agent's ack_wait timeout. boot is the id of the
// agent's current process.
func (q *Queue) Heard(now time.Time, boot string) { q.lastHeard[boot] = now }

// Listen restarts the ack_wait timeout of all agents. Call it after the leader was frozen or disconnected, because the
// agents' silence during that time says nothing about them.
func (q *Queue) Listen(now time.Time) {
	for boot := range q.lastHeard { // order does not matter: the entries are independent
		q.lastHeard[boot] = now
	}
}

// GiveUp takes back the jobs of agents that have been silent for longer than the queue's ack_wait. It returns the boot
// ids of those agents, which identify their processes. Each of their deliveries counts as lost in a crash, so it uses
// an attempt, although that attempt can be exempt from max_attempts.
//
// GiveUp also does the queue's periodic work, so call it once a second. It leaves work that does not fit in one step to
// [Queue.Chores].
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
	q.watchStall()
	return silent
}

// silentAgent is an agent process that has missed its heartbeats, and whose jobs the queue is taking back.
type silentAgent struct {
	boot  string
	alone bool // the agent had only one job
}

// reclaimFromSilent takes back one batch of jobs from agents that have missed their heartbeats. It returns true if no
// such job is left. If one of those agents is heard from again between two batches, it keeps its remaining jobs.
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

// StatusOf returns [OK] if job seq is running under the given token, and is not being revoked. Otherwise it returns the
// status that tells the app why its delivery is over. The question shows that the app goes on, so it can reinstate a
// delivery; see [CutOffWithoutSession].
func (q *Queue) StatusOf(now time.Time, seq uint64, token journal.Delivery) Status {
	q.advance(now)
	q.reinstate(now, seq, token)
	if r, out := q.state.Out[seq]; out && r.Token() == token && !q.jobs.IsRevoking(seq) {
		return OK
	}
	switch by, why := q.state.FinishedBy(seq); {
	case by == token && why == journal.Cancelled:
		return Cancelled
	case q.state.Finished.Has(seq):
		return AlreadySettled
	}
	return Expired
}

// Tenure checks the fencing token of a queue's single active consumer, and returns false if the token is stale.
//
// A token newer than the recorded one means that a new lease has begun, so Tenure marks all running jobs as lost. The
// exception is a job whose app goes on running it through a restart of its agent: the next job waits for it. boot is the
// id of the calling agent's process.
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
		if r, _ := q.jobs.Delivery(j.Seq); !q.outlivesLease(now, &r, boot) {
			q.markLost(j.Seq, true, "the queue's single active consumer has died, or has lost its lease")
		}
	}
	return true
}
