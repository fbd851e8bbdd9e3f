package checker

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// retryUntil calls the done callback until it returns true, because calls can fail while the agents recover from a
// fault. On a timeout it records a violation with the given description.
func (s *session) retryUntil(what string, done func() bool) {
	if !s.await(done) {
		s.addFinding(finding{promise: promiseRecovery, text: fmt.Sprintf("not within %v: %s", progressTimeout, what)})
	}
}

func (s *session) addFinding(f finding) {
	f.at = s.now()
	s.locked(func() { s.findings = append(s.findings, f) })
}

// withOracle builds an oracle from the history so far, and passes it to the callback. The session's mutex is held
// during the callback.
func (s *session) withOracle(use func(*oracle)) {
	s.locked(func() {
		s.history.faults = s.faultsSoFar()
		use(newOracle(&s.history))
	})
}

func (s *session) awaitLeader() {
	for agent := range Agents {
		s.retryUntil("the queue has a leader", func() bool {
			status, ok := s.readStatus(agent)
			return ok && status.Leader != ""
		})
	}
}

// emptyQueue ends all pauses, acks every job that can run, and cancels the remaining jobs. It then checks that all
// lookups that were waiting for a job have returned.
func (s *session) emptyQueue() {
	s.resumeAll()
	s.drain()
	for _, key := range s.keys() {
		s.readPlan(0, key, false)
		if s.queue.steps {
			s.readPlan(0, key, true)
		}
		s.retryUntil("a cancel is confirmed", func() bool { return s.cancel(1, selector{key: &key}, false).outcome == confirmed })
	}
	var returned atomic.Bool
	go func() { // exits when the run ends, at the latest
		s.waiters.Wait()
		returned.Store(true)
	}()
	if !s.await(returned.Load) {
		s.addFinding(finding{promise: promiseWait, text: "every job has ended, but a wait has not returned"})
	}
}

// drain pulls and acks jobs until the queue has none that can run, and the oracle expects no more deliveries. It
// records a violation if progress stops before then. It never looks a job up, because a real worker would not do so
// either.
func (s *session) drain() {
	var mustRun []*job
	var status api.QueueStatus
	agent := 0
	for worked := true; worked; {
		idle := s.await(func() bool {
			agent = 1 - agent
			s.pull(agent, 20, 0, longDuration)
			if worked = s.ackHeld(agent); worked {
				return true
			}
			var ok bool
			var maxDelayed int
			status, ok = s.readStatus(agent)
			s.withOracle(func(o *oracle) { mustRun, maxDelayed = o.jobsThatMustRun(s.now()), o.maxStillDelayed() })
			return ok && len(mustRun) == 0 && caughtUp(status) && status.InFlight == 0 && status.Waiting+status.Delayed <= uint64(maxDelayed)
		})
		if !idle {
			s.addFinding(finding{promise: promiseDelivered, jobs: mustRun,
				text: fmt.Sprintf("nothing was delivered for %v; the jobs %v must still run, and the queue counts %s", progressTimeout, mustRun, describeCounts(status))})
		}
	}
}

// ackHeld acks all deliveries that the app holds, and reports whether there were any.
func (s *session) ackHeld(agent int) (held bool) {
	in := intent{result: api.Ack, output: true}
	for d := s.claimDelivery(0, in); d != nil; d = s.claimDelivery(0, in) {
		s.settle(agent, d, in)
		held = true
	}
	return held
}

// keys returns the sorted names of all tenants that have published a job or set a schedule.
func (s *session) keys() (keys []string) {
	s.locked(func() {
		for _, p := range s.history.publishes {
			keys = append(keys, p.key)
		}
		for _, ref := range s.history.scheduleRefs() {
			keys = append(keys, ref.key)
		}
	})
	slices.Sort(keys)
	return slices.Compact(keys)
}

// audit reads the emptied queue through pulls, counts, lists, lookups and plan reads, at both agents. This gives the
// rules evidence about each job's final state.
func (s *session) audit() {
	for agent := range Agents {
		s.pull(agent, 20, 0, longDuration)
		s.ackHeld(agent)
		s.compareCounts(agent)
	}
	s.retryUntil("a list is answered", func() bool {
		r := s.list(0, selector{}, "")
		s.locked(func() { r.complete = true })
		return r.outcome == confirmed
	})
	asked := map[string]bool{}
	for i, p := range s.history.publishes {
		if p.id != "" && !asked[p.id] {
			asked[p.id] = true
			s.lookUp(i%Agents, selector{id: p.id}, time.Duration(i%3)*time.Second)
		}
	}
	for _, key := range s.keys() {
		s.readPlan(1, key, true)
	}
}

// compareCounts waits until the queue's counts agree with its lists of jobs and dead letters, and records a violation
// on a timeout. It has to retry because counts can lag, and jobs can change state between two reads.
//
// A schedule can add a job each second. On a machine so busy that it does so between any two reads, no list can equal a count.
// Each list must then lie between the counts before and after it.
func (s *session) compareCounts(agent int) {
	var why string
	var counts []uint64 // of the waiting jobs, in each try
	alwaysBetween := true
	agree := s.await(func() bool {
		jobs, letters := s.list(agent, selector{}, ""), s.listDead(agent)
		status, ok := s.readStatus(agent)
		if why = "a read fails"; !ok || jobs.outcome != confirmed || letters.outcome != confirmed {
			return false
		}
		var kept int
		s.locked(func() { kept = len(s.held) })
		why = describeMismatch(jobs.jobs, len(letters.jobs), kept, status)
		if len(counts) > 0 {
			alwaysBetween = alwaysBetween && liesBetween(jobs.jobs, len(letters.jobs), kept, counts[len(counts)-1], status)
		}
		counts = append(counts, status.Waiting)
		return why == ""
	})
	if !agree && (!alwaysBetween || len(counts) < 2) {
		s.addFinding(finding{promise: promiseCounts, text: fmt.Sprintf("for %v: %s", progressTimeout, why)})
	}
}

// liesBetween reports whether the number of waiting jobs has risen from before to that of status, and the lists agree with a
// number in that range.
func liesBetween(jobs []api.Job, letters, held int, before uint64, status api.QueueStatus) bool {
	after := status.Waiting
	for status.Waiting = before; before < after && status.Waiting <= after; status.Waiting++ {
		if describeMismatch(jobs, letters, held, status) == "" {
			return true
		}
	}
	return false
}

// describeMismatch describes how the queue's counts differ from the listed jobs and dead letters, or returns "" if they
// agree. The in-flight count is allowed to be too high by the number of deliveries that the app holds, because a
// revoked delivery keeps its slot.
func describeMismatch(jobs []api.Job, letters, held int, status api.QueueStatus) string {
	listed := map[api.JobState]uint64{}
	for _, j := range jobs {
		listed[j.State]++
	}
	if status.Waiting == listed[api.JobWaiting] && status.Delayed == listed[api.JobDelayed]+listed[api.JobRetrying] && status.Dead == uint64(letters) &&
		status.InFlight >= listed[api.JobRunning] && status.InFlight <= listed[api.JobRunning]+uint64(held) {
		return ""
	}
	return fmt.Sprintf("the lists have %v and %d dead letters, but the queue counts %s", listed, letters, describeCounts(status))
}
