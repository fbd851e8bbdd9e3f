package checker

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

// The drills are fixed series of calls, for promises that random operations rarely put to the test. They run on an empty queue and have
// tenants of their own. The rules judge their calls like any others.

const (
	// editGap is the pause between two versions of a debounced job, and editTime how long they come at least.
	editGap, editTime = 50 * time.Millisecond, time.Second
	// idleGap is how long a worker waits before its jobs are published.
	idleGap = 20 * time.Millisecond
	// longestEditWait stays far below the patience with which the ending waits for the last version.
	longestEditWait = 8 * time.Second

	editingTenant, remindingTenant             = "editing", "reminding"
	plannedTenant, snoozedTenant, pausedTenant = "planned", "snoozed", "paused"
	otherTenant, busyTenant                    = "other", "busy"
)

// A drill is what a seed decides about the drills of one queue.
type drill struct {
	agent int // gets the first call
	// firstDedup is the header of the first publish of each id that is used with and without a delay.
	firstDedup api.Dedup
	// editWait is the longest wait of the debounced job. A short one ends several times.
	editWait time.Duration
}

func drawDrill(t *rapid.T) drill {
	return drill{agent: drawAgent(t), firstDedup: oneOf(t, "", "", api.DedupWindow, api.DedupUnfinished), editWait: millis(t, 300, 1000, 1000)}
}

// drillQueue runs only the drills. It has every feature that they try, no limit that could excuse an answer, and a dedup_window that
// ends during the run.
var drillQueue = definition{name: "drills", levels: 1, fair: true, plans: true, history: true, window: shortWindow, ackWait: 10 * time.Second}

// drillMessage returns a message with a name that the script does not use.
func (s *session) drillMessage(key string) message {
	s.drillCount++
	return message{name: fmt.Sprint("d", s.drillCount), key: key, drill: true}
}

// feedIdleWorkers sends small bursts to a waiting worker with one slot, at each agent in turn. One of them is not the leader, and parks its
// takes there if the fleet has a distance. The worker acks each job before its next pull, so no limit of the queue holds a job back.
func (s *session) feedIdleWorkers() {
	for agent := range Agents {
		for _, burst := range []int{1, 3, 1} {
			messages := make([]message, burst)
			for i := range messages {
				messages[i] = s.drillMessage(busyTenant)
				messages[i].unblocked = true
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

// shareIDs publishes ids with and without a delay, in both orders and under each rule for duplicates.
func (s *session) shareIDs() {
	for _, dedup := range []api.Dedup{"", api.DedupWindow, api.DedupUnfinished} {
		for i, delays := range [][2]time.Duration{{0, longDuration}, {longDuration, 0}} {
			first, second := s.drillMessage(remindingTenant), s.drillMessage(remindingTenant)
			first.id, first.delay, first.dedup = fmt.Sprint("order", dedup, i), delays[0], s.drill.firstDedup
			if first.dedup == api.DedupUnfinished && dedup == api.DedupWindow { // only a job that is published under a window opens one
				first.dedup = dedup
			}
			second.id, second.delay, second.dedup = first.id, delays[1], dedup
			s.publish(s.drill.agent, first)
			s.publish((s.drill.agent+i)%Agents, second)
		}
		s.cancel(s.drill.agent, selector{key: new(remindingTenant)}, false) // makes room in a small queue
	}
}

// debounceID debounces one id for longer than its longest wait. Nobody pulls meanwhile, so the lookup tells which versions were replaced.
//
// Versions must come faster than their delay ends. So on a slow machine, the wait is as long as the run's calls have taken so far.
func (s *session) debounceID() {
	wait := min(max(s.drill.editWait, s.now().Round(wallDrift)), longestEditWait)
	target := selector{key: new(editingTenant), id: "document"}
	time.Sleep(time.Nanosecond) // the longest wait then ends between two microseconds, and handles round that up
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

// runJob publishes a job, pulls it and settles it. A job that does not come in time is left to the ending.
func (s *session) runJob(m message, in intent) {
	s.publish(s.drill.agent, m)
	s.pull(s.drill.agent, 1, time.Second, longDuration)
	if d := s.claimDelivery(0, in); d != nil {
		s.settle(s.drill.agent, d, in)
	}
}

// erasedTenant names the tenant that is erased just before an agent is restarted.
func erasedTenant(agent int) string { return fmt.Sprint("erased", agent) }

// setUpLeaderState gives the leader the state that its successor must keep: an assigned plan, a pause, and the snoozes of a tenant and of the
// queue. It also finishes jobs of the tenants that are about to be erased.
func (s *session) setUpLeaderState() {
	if s.queue.tracksTenants() {
		// Routine cleaning spares a few finished jobs behind one that waits, so only the erasure removes them. Their ids keep it from
		// doing so at once.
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

// probeLeaderState offers the new leader jobs that the state from setUpLeaderState forbids, and ends the snoozes one by one.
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

// awaitErasures waits until the queue's stream has no payload of the drill's erased tenants. They leave soon after the dedup_window.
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
