package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// Holding is a delivery that an agent knows its app to have.
type Holding struct {
	Seq       uint64 `json:"seq"`
	Take      uint64 `json:"take"`
	Cancelled bool   `json:"cancelled,omitempty"` // in an answer: the message was cancelled
	// Elsewhere is true in an answer if the app has gone to another agent, and has extended or acked the delivery there.
	Elsewhere bool `json:"elsewhere,omitempty"`
	TimedOut  bool `json:"timed_out,omitempty"` // in an answer: the attempt ran past its time limit
	// Keep is true in an answer if the delivery keeps its slot until it is settled, a later answer ends it, or a beat no longer names it.
	// A beat sets it to say that the app has been told.
	Keep bool `json:"keep,omitempty"`
}

// Beat is the heartbeat that each agent sends to the leader once a second.
type Beat struct {
	Boot string `json:"boot"`
	// Open is its oldest take that was not answered yet, or the next one: what was handed out in answer to earlier ones has
	// arrived, or never will.
	Open uint64    `json:"open"`
	Held []Holding `json:"held,omitempty"`
}

// Beat compares the messages that an agent has with the queue's records. Messages that were lost on their way to the agent
// go back, which is no attempt. It returns those that the agent holds and must give up.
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
		case !ours || r.Take < b.Open: // otherwise the answer is on its way
			by, why := q.state.FinishedBy(h.Seq)
			own := journal.Delivery{Boot: b.Boot, Take: h.Take}
			// An agent keeps the slot of a cancelled job, but this delivery may have been settled at another agent. So the agent first tells
			// its app of the cancellation, and the answer to its next beat ends the delivery.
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

// maxReclaimedPerBeat is more than a few lost answers carry.
const maxReclaimedPerBeat = 4 * maxPerStep

// reclaim takes back the deliveries that a beat should have named. Of very many, it leaves the rest to the next beats.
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
		case q.jobs.Get(seq).Told, // an older agent lets go of it as soon as it is told
			r.Token() != r.Delivery: // an app has it, and the repetition of its adoption came too late
			q.endDelivery(&r, Settlement{Seq: seq, Result: TimedOut})
		default:
			q.endDelivery(&r, Settlement{Seq: seq, Result: Unused, Reason: "it did not arrive"})
		}
	}
}

// markLost takes back a delivery whose agent is gone. If that agent had no other job, this one counts as having crashed alone.
func (q *Queue) markLost(seq uint64, alone bool, why string) {
	r, _ := q.jobs.Delivery(seq)
	how := Settlement{Seq: seq, Result: Lost, Crashed: true, Reason: why}
	if alone {
		how.Witness = SawNobody
	}
	q.endDelivery(&r, how)
}

// Heard notes that a run of an agent is alive.
func (q *Queue) Heard(now time.Time, boot string) { q.lastHeard[boot] = now }

// Listen restarts the ack_wait of all agents, after the leader was cut off and could hear none.
func (q *Queue) Listen(now time.Time) {
	for boot := range q.lastHeard { // each by itself
		q.lastHeard[boot] = now
	}
}

// GiveUp takes back the messages of agents that have been silent for the queue's ack_wait. It counts as an attempt. Call it once
// a second: it also does the queue's housekeeping. What is too much for one step is left to [Queue.Chores].
func (q *Queue) GiveUp(now time.Time) (silent []string) {
	q.advance(now)
	if q.jobs.Loading() { // it is not known who has what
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

// silentAgent is a run of an agent whose messages are to be taken back.
type silentAgent struct {
	boot  string
	alone bool // it had only one
}

// reclaimFromSilent takes back some of the messages of silent agents, and reports whether those were all. An agent that is heard again before
// its turn keeps what it has.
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

// Adopt lets another run of an agent speak for a delivery from now on: its app has found it there. The token stays good. It returns
// false when the message is not out under that token.
func (q *Queue) Adopt(now time.Time, seq uint64, token, by journal.Delivery) bool {
	q.advance(now)
	r, out := q.state.Out[seq]
	if !out || r.Token() != token || q.jobs.IsRevoking(seq) {
		return false
	}
	q.lastHeard[by.Boot] = now
	if r.Boot == by.Boot && r.Take >= by.Take {
		return true // asked again, or before the last time
	}
	q.decide(journal.Op{Kind: journal.Out, Seq: seq, Line: r.Line, Delivery: by, Origin: token, Attempt: r.Attempt, Fence: r.Fence, Plain: r.Plain, Terms: r.Terms})
	return true
}

// Tenure begins the tenure of another single active consumer at a run of an agent, if the fence is newer: what the one before has comes
// back. An app goes on with what it has extended at this agent, and the next message waits for that. It returns false when the fence is an
// old one.
func (q *Queue) Tenure(now time.Time, fence uint64, boot string) bool {
	if fence <= q.state.Fence {
		return fence == q.state.Fence
	}
	q.decide(journal.Op{Kind: journal.Fence, Fence: fence})
	q.advance(now)
	for _, seq := range slices.Concat(slices.Sorted(maps.Keys(q.state.Out)), slices.Sorted(maps.Keys(q.state.Ledger.Revoked))) {
		q.jobs.Get(seq) // it may not be indexed yet
	}
	for j := range q.inFlight() { // a clean hand-over leaves nothing out, so this is an attempt
		if r, _ := q.jobs.Delivery(j.Seq); r.Boot != boot || r.Token() == r.Delivery {
			q.markLost(j.Seq, true, "the queue's single active consumer has died, or has lost its lease")
		}
	}
	return true
}
