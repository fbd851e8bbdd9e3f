package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/leases"
)

// capsuleQueues returns the state of each queue of capsule cc in configuration order, including why the capsule takes
// no jobs from it.
func (rep *Reporter) capsuleQueues(cc config.Capsule, st capsule.Status) []api.CapsuleQueue {
	list := []api.CapsuleQueue{}
	for _, queue := range cc.Queues {
		set, at, backOffFor := rep.node.Controls.Queue(queue), rep.node.Member(queue).Position(), rep.node.BackOffReason(cc, queue)
		q := api.CapsuleQueue{
			Name: queue, Paused: set.Paused != nil, PausedKeys: len(set.PausedKeys), PausedKinds: len(set.PausedKinds),
			Leader: at.Leader, BacksOff: backOffFor != "", BackOffFor: backOffFor,
		}
		var lease leases.Status
		if candidate := rep.node.Leases.Find(cc.Name, queue); candidate != nil {
			lease = candidate.Status()
			setLeaseStatus(&q, lease)
		}
		_, defined := rep.node.Applied(queue)
		if q.Why = rep.idleReason(&q, st, defined, lease.Gone); q.Why == "" && len(at.Held) > 0 && slices.Contains(st.Dry, queue) {
			q.Why = "all waiting jobs are held back by a limit: " + at.Held[0].Says
			if at.Held[0].Kind != "" {
				q.Why = "no waiting job can start: " + at.Held[0].Says
			}
		}
		if q.Why != "" && st.InFlight >= st.Concurrency && at.Suggestion != "" { // more slots may not be what helps
			q.Why += "; " + at.Suggestion
		}
		list = append(list, q)
	}
	return list
}

// setLeaseStatus copies the state of a single active consumer lease into q.
func setLeaseStatus(q *api.CapsuleQueue, s leases.Status) {
	switch {
	case s.Fence != 0 && s.Yielding:
		q.Lease = api.LeaseHandingOver
	case s.Fence != 0:
		q.Lease = api.LeaseHolder
	case s.Wanted:
		q.Lease = api.LeaseStandby
	default:
		q.Lease = api.LeaseIdle
	}
	if s.Holder != "" {
		q.LeaseHolder, q.Fence, q.LeaseAgeSeconds = s.Holder, s.HolderFence, time.Since(s.Since).Seconds()
	}
}

// idleReason returns a sentence that explains why a capsule (a named list of queues that workers serve) is taking no
// jobs from queue q. It returns "" if nothing prevents the capsule from taking jobs. The two boolean arguments say
// whether the queue is set up, and whether the coordination bucket is missing.
func (rep *Reporter) idleReason(q *api.CapsuleQueue, st capsule.Status, defined, noBucket bool) string {
	known := rep.node.Problems.Of(q.Name)
	switch {
	case rep.node.Draining():
		return "the agent is draining before it shuts down, and delivers no more jobs"
	case !rep.node.Client.Connected():
		return "NATS cannot be reached: " + rep.node.Client.Connection().LastError
	case !defined:
		return "the queue is not set up yet; see the warnings"
	case q.Paused:
		return "paused by an operator" + describePause(rep.node.Controls.Queue(q.Name).Paused) + "; run fairlead resume to continue"
	case noBucket:
		return "nobody can hold the queue's lease: the coordination bucket is missing; run fairlead setup"
	case len(known) > 0:
		return "the queue cannot serve: " + known[0].Message
	case q.Leader == "":
		return "no agent leads the queue; if this continues, the agents' logs say why"
	case q.Lease == api.LeaseHolder && !st.Demand: // no other capsule wants the lease
	case !st.SuspendedUntil.IsZero() && !st.Demand:
		return fmt.Sprintf("the app keeps crashing while it runs jobs: other workers get jobs first for another %v", time.Until(st.SuspendedUntil).Round(time.Second))
	case !st.Demand && st.Name == q.Name && rep.hasDemandFor(q.Name): // workers name the queue together with others
	case !st.Demand:
		return "no app asks for jobs: there was no pull in the last 5 s"
	case q.Lease == api.LeaseStandby && q.LeaseHolder == "":
		return "stands by: nobody holds the queue's lease yet"
	case q.Lease == api.LeaseStandby:
		return fmt.Sprintf("stands by: %s is the single active consumer, with fence %d, for %v", q.LeaseHolder, q.Fence, time.Duration(q.LeaseAgeSeconds*float64(time.Second)).Round(time.Second))
	case q.Lease == api.LeaseHandingOver:
		return "this agent is handing the queue's lease over to a consumer with a higher consumer priority"
	case slices.Contains(st.Slowed, q.Name):
		return "the capsule is failing: it takes only an occasional job until one succeeds"
	case q.BacksOff:
		return "backs off: " + q.BackOffFor
	case st.Limited:
		return fmt.Sprintf("all %d slots of the capsule are in use, although workers have free handlers: raise capsules[].concurrency of capsule %s (add the capsule to the configuration if it is not there)", st.Concurrency, st.Name)
	case st.Isolating:
		return "a worker gets no other jobs, because a job that may have crashed a worker has to run alone"
	case st.InFlight >= st.Concurrency:
		return fmt.Sprintf("all %d slots of the capsule are in use (capsules[].concurrency)", st.Concurrency)
	}
	return ""
}

// hasDemandFor reports whether an app asks any capsule of this agent for the queue's jobs.
func (rep *Reporter) hasDemandFor(queue string) bool {
	for _, c := range rep.node.Readers(queue) {
		if c.Status().Demand {
			return true
		}
	}
	return false
}

// describePause returns the user and the reason of a pause in parentheses, or "" if neither is known.
func describePause(p *api.Said) string {
	switch {
	case p == nil || p.By+p.Reason == "":
		return ""
	case p.By == "" || p.Reason == "":
		return " (" + p.By + p.Reason + ")"
	}
	return " (" + p.By + ": " + p.Reason + ")"
}
