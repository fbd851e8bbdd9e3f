package checker

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

// A drill is a fixed sequence of calls that tests a promise which random operations rarely exercise. Drills run on an
// empty queue, and use separate tenants from the script. The rules check their calls like any other calls.

const (
	// editGap is the pause between two versions of a debounced job. editTime is the minimum time for which new versions
	// keep being published.
	editGap, editTime = 50 * time.Millisecond, time.Second
	// idleGap is how long a worker's pull waits before the jobs for it are published.
	idleGap = 20 * time.Millisecond
	// longestEditWait caps the maximum wait of the debounced job. It is far below progressTimeout, which limits how
	// long the checker waits for the last version when it empties the queue.
	longestEditWait = 8 * time.Second

	editingTenant, remindingTenant             = "editing", "reminding"
	plannedTenant, snoozedTenant, pausedTenant = "planned", "snoozed", "paused"
	otherTenant, busyTenant                    = "other", "busy"
)

// A drill holds the random parameters for one queue's drills, which are fixed sequences of calls that run before and
// after the script.
type drill struct {
	agent int // the agent that receives the first call
	// firstDedup is the dedup header of the first of the two publishes that shareIDs makes for each id.
	firstDedup api.Dedup
	// editWait is the maximum wait of the debounced job. A short wait ends several times during the drill.
	editWait time.Duration
}

func drawDrill(t *rapid.T) drill {
	return drill{agent: drawAgent(t), firstDedup: oneOf(t, "", "", api.DedupWindow, api.DedupUnfinished), editWait: millis(t, 300, 1000, 1000)}
}

// drillQueue defines a queue that has no random script, and runs only the fixed call sequences in this file. It enables
// every feature that they test, and has no size or queue-wide limit that could justify a wrong response. Its
// dedup_window ends during the run.
var drillQueue = definition{name: "drills", levels: 1, fair: true, plans: true, history: true, window: shortWindow, ackWait: 10 * time.Second}

// drillMessage returns a new message for the given tenant. Its name cannot collide with the names in the random script.
func (s *session) drillMessage(key string) message {
	s.drillCount++
	return message{name: fmt.Sprint("d", s.drillCount), key: key, drill: true}
}

// feedIdleWorkers tests that a waiting worker receives new jobs promptly. At each agent in turn, it publishes small
// bursts of jobs while a worker with one slot waits in a pull.
//
// One of the agents is not the leader. If the network has latency, that agent leaves its requests for jobs waiting at
// the leader, so the drill covers that path too. The worker acks each job before its next pull, so only a rate can
// hold a job back.
func (s *session) feedIdleWorkers() {
	for agent := range Agents {
		for _, burst := range []int{1, 3, 1} {
			messages := make([]message, burst)
			for i := range messages {
				messages[i] = s.drillMessage(busyTenant)
				messages[i].unblocked = !s.queue.slowsNewJobs()
			}
			var worker sync.WaitGroup
			worker.Go(func() {
				for range burst {
					s.pull(agent, 1, time.Second, longDuration)
					s.ackHeld(agent)
				}
			})
			time.Sleep(idleGap)
			s.publishBatch(s.drill.agent, messages)
			worker.Wait()
		}
	}
}

// shareIDs publishes pairs of jobs with the same id, of which one is delayed and the other is not. It covers both
// orders, and each deduplication mode.
func (s *session) shareIDs() {
	for _, dedup := range []api.Dedup{"", api.DedupWindow, api.DedupUnfinished} {
		for i, delays := range [][2]time.Duration{{0, longDuration}, {longDuration, 0}} {
			first, second := s.drillMessage(remindingTenant), s.drillMessage(remindingTenant)
			first.id, first.delay, first.dedup = fmt.Sprint("order", dedup, i), delays[0], s.drill.firstDedup
			// Only a job that is published with window deduplication opens a window.
			if first.dedup == api.DedupUnfinished && dedup == api.DedupWindow {
				first.dedup = dedup
			}
			second.id, second.delay, second.dedup = first.id, delays[1], dedup
			s.publish(s.drill.agent, first)
			s.publish((s.drill.agent+i)%Agents, second)
		}
		s.cancel(s.drill.agent, selector{key: new(remindingTenant)}, false) // makes room in a small queue
	}
}

// debounceID keeps replacing one job for longer than the job's maximum debounce wait, and then looks the id up. No
// worker pulls in the meantime, so the lookup shows which versions were replaced.
//
// Each version must arrive before the delay of the previous version ends. To allow for a slow machine, the maximum wait
// grows to the time that the run has taken so far.
func (s *session) debounceID() {
	wait := min(max(s.drill.editWait, s.now().Round(wallDrift)), longestEditWait)
	target := selector{key: new(editingTenant), id: "document"}
	// This makes the maximum wait end between two microseconds, so the handle of the delayed job has to round it up.
	time.Sleep(time.Nanosecond)
	edit := func() {
		m := s.drillMessage(editingTenant)
		m.id, m.replace, m.delay, m.maxWait = target.id, true, wait*9/10, wait
		s.publish(s.drillCount%Agents, m)
	}
	edit()
	for end := s.now() + max(wait, editTime) + wallDrift; s.now() <= end; time.Sleep(editGap) {
		edit()
	}
	edit()
	s.lookUp(s.drill.agent, target, 0)
}

// runJob publishes a job, pulls it and settles it. If the job is not delivered in time, it stays in the queue until
// emptyQueue runs.
func (s *session) runJob(m message, in intent) {
	s.publish(s.drill.agent, m)
	s.pull(s.drill.agent, 1, time.Second, longDuration)
	if d := s.claimDelivery(0, in); d != nil {
		s.settle(s.drill.agent, d, in)
	}
}

// erasedTenant returns the name of the tenant that is erased just before the given agent is restarted.
func erasedTenant(agent int) string { return fmt.Sprint("erased", agent) }

// setUpLeaderState creates state that must survive a change of leader: an assigned plan, a paused tenant, a snoozed
// tenant and a snoozed queue. It also finishes one job for each tenant that is about to be erased.
func (s *session) setUpLeaderState() {
	if s.queue.tracksTenants() {
		// Routine cleanup leaves a few finished jobs in the stream if they are behind a waiting job, so only the
		// erasure removes them. The jobs have ids, which prevents the erasure from removing them at once.
		s.pause(selector{key: new(pausedTenant)})
		s.publish(s.drill.agent, s.drillMessage(pausedTenant))
		for agent := range Agents {
			m := s.drillMessage(erasedTenant(agent))
			m.id = m.name
			s.runJob(m, intent{result: api.Ack, output: true})
		}
		s.assign(plannedTenant, "free")
		s.runJob(s.drillMessage(snoozedTenant), intent{result: api.Snooze, delayed: true, delay: longDuration, scope: api.ScopeKey})
	}
	s.runJob(s.drillMessage(otherTenant), intent{result: api.Snooze, delayed: true, delay: longDuration, scope: api.ScopeQueue})
}

// probeLeaderState tests that the new leader has kept the state from setUpLeaderState. It publishes and pulls jobs that
// this state must hold back, and ends the snoozes one at a time.
func (s *session) probeLeaderState() {
	offer := func(keys ...string) {
		for _, key := range keys {
			s.publish(s.drill.agent, s.drillMessage(key))
		}
		s.pull(s.drill.agent, 20, 0, longDuration)
		s.ackHeld(s.drill.agent)
	}
	offer(otherTenant)
	s.resume(selector{})
	if !s.queue.tracksTenants() {
		return
	}
	offer(snoozedTenant)
	s.resume(selector{key: new(snoozedTenant)})
	s.readPlan(s.drill.agent, plannedTenant, true)
	offer(plannedTenant, plannedTenant)
	if s.queue.window == shortWindow {
		s.awaitErasures()
	}
}

// awaitErasures waits until the queue's stream no longer stores any payload of the tenants that were erased before the
// restarts. The payloads must be deleted soon after the dedup_window ends. If they remain, it records a violation.
func (s *session) awaitErasures() {
	var left []*job
	s.withOracle(func(o *oracle) {
		left = filter(o.jobs, func(j *job) bool {
			return (j.key == erasedTenant(0) || j.key == erasedTenant(1)) && o.erasedBy(j) < forever
		})
	})
	gone := s.await(func() bool {
		if stored, err := s.fleet.Payloads(s.ctx, s.queue.name); err == nil {
			left = filter(left, func(j *job) bool { return slices.Contains(stored, j.payload()) })
		}
		return len(left) == 0
	})
	if !gone {
		s.addFinding(finding{promise: promiseRemoved, jobs: left, text: fmt.Sprintf("for %v, the stream has kept the payloads of %v", progressTimeout, left)})
	}
}
