package checker

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// retryUntil repeats a step that may fail while the fleet recovers.
func (s *session) retryUntil(what string, done func() bool) {
	if !s.await(done) {
		s.addFinding(finding{promise: promiseRecovery, text: fmt.Sprintf("not within %v: %s", progressTimeout, what)})
	}
}

func (s *session) addFinding(f finding) {
	f.at = s.now()
	s.locked(func() { s.findings = append(s.findings, f) })
}

// withOracle shows the oracle the history so far.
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

// emptyQueue acks every job that can run, and cancels the rest.
func (s *session) emptyQueue() {
	s.resumeAll()
	s.drain()
	for _, key := range s.keys() {
		s.readPlan(0, key, false)
		s.retryUntil("a cancel is confirmed", func() bool { return s.cancel(1, selector{key: &key}, false).outcome == confirmed })
	}
	var returned atomic.Bool
	go func() { // ends with the run at the latest
		s.waiters.Wait()
		returned.Store(true)
	}()
	if !s.await(returned.Load) {
		s.addFinding(finding{promise: promiseWait, text: "every job has ended, but a wait has not returned"})
	}
}

// drain works until the queue has nothing that can run, and the oracle misses no job. It looks up no job, because a worker does not either.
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

// ackHeld reports whether the app held anything.
func (s *session) ackHeld(agent int) (held bool) {
	in := intent{result: api.Ack, output: true}
	for d := s.claimDelivery(0, in); d != nil; d = s.claimDelivery(0, in) {
		s.settle(agent, d, in)
		held = true
	}
	return held
}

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

// audit reads the empty queue in every way, at both agents.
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

// compareCounts waits until the counts agree with the lists. Counts may lag, and jobs change state by themselves between two reads.
func (s *session) compareCounts(agent int) {
	var why string
	agree := s.await(func() bool {
		jobs, letters := s.list(agent, selector{}, ""), s.listDead(agent)
		status, ok := s.readStatus(agent)
		if why = "a read fails"; !ok || jobs.outcome != confirmed || letters.outcome != confirmed {
			return false
		}
		var kept int
		s.locked(func() { kept = len(s.held) })
		why = describeMismatch(jobs.jobs, len(letters.jobs), kept, status)
		return why == ""
	})
	if !agree {
		s.addFinding(finding{promise: promiseCounts, text: fmt.Sprintf("for %v: %s", progressTimeout, why)})
	}
}

// describeMismatch says how counts and lists differ, or is empty. Each delivery that the app holds may be a revoked one that keeps its slot.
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
