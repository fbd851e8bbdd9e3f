package checker

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// dayLength is the latest time of any action in a day-long plan. The queue's history keeps jobs for 24 hours, so it
	// still has all of them at that time.
	dayLength = 23 * time.Hour
	// probeMargin is how long before or after a promised time the plan checks the queue. It is larger than the rounding
	// tolerance.
	probeMargin = 5 * time.Millisecond
	// maxIdleGap is the longest gap between two actions during which the agents keep running. They are stopped for
	// longer gaps, because idle agents poll NATS, and a whole day of polling would take minutes of processor time.
	maxIdleGap = 3 * time.Minute
	// chainLength is how many versions of a debounced job the plan publishes.
	chainLength = 24
)

// A timedAction is an action that runs at a fixed time after the start of a day-long plan.
type timedAction struct {
	at moment
	stepAction
}

// A dayBuilder builds the timeline of a day-long plan from several scenarios. Each scenario uses a separate tenant.
type dayBuilder struct {
	*rapid.T
	queue         definition
	timeline      []timedAction
	scenarioCount int
	messageCount  int // messages generated so far
}

// DrawDay generates a plan from the seed that spans almost a day, and therefore needs virtual time. The plan has one
// queue without limits. It makes its calls just before and just after the times at which ids become free, jobs become
// due, TTLs expire and maximum debounce waits end.
func DrawDay(seed int) Plan {
	return rapid.Custom(func(t *rapid.T) Plan {
		d := &dayBuilder{T: t, queue: definition{name: "day", levels: 1, fair: true, history: true, punctual: true, ackWait: 10 * time.Second}}
		d.queue.window = oneOf(t, 2*time.Minute, 20*time.Minute, 6*time.Hour)
		for _, addScenario := range []func(){d.repeatID, d.repeatID, d.repeatID, d.delayJob, d.delayJob, d.retryNearTTL, d.retryNearTTL} {
			addScenario()
		}
		d.debounceJob(4 * time.Second) // short enough to run under one leader
		d.debounceJob(11 * time.Minute)
		d.addFaults()
		p := Plan{scripts: []script{{queue: d.queue, drill: drawDrill(t), steps: d.steps()}}}
		for agent := range Agents {
			p.restarts[agent] = oneOf(t, agentStopped, agentKilled)
		}
		return p
	}).Example(seed)
}

// startScenario returns a new tenant and a random start time for a scenario of the given length. The start is early
// enough for the scenario to end within the day.
func (d *dayBuilder) startScenario(length time.Duration) (key string, at moment) {
	d.scenarioCount++
	latest := dayLength - length - time.Minute
	at = time.Minute + latest/8*time.Duration(oneOf(d.T, 0, 1, 2, 3, 4, 5, 6, 7))
	return fmt.Sprint("t", d.scenarioCount), at.Truncate(time.Second) + time.Duration(rapid.IntRange(0, 60_000).Draw(d.T, "offset"))*time.Millisecond
}

func (d *dayBuilder) add(at moment, name string, run action) {
	d.timeline = append(d.timeline, timedAction{at: at, name: name, run: run})
}

// addPublish schedules a publish of m at the given time. After the publish, the app pulls and settles every job that is
// ready.
func (d *dayBuilder) addPublish(at moment, m message) {
	d.messageCount++
	m.name = fmt.Sprint("m", d.messageCount)
	agent := drawAgent(d.T)
	d.add(at, "publish", func(s *session) {
		s.publish(agent, m)
		s.pullUntilEmpty(agent)
	})
}

// addProbes schedules two pulls around a job's due time. The first comes just before the job is allowed to start. The
// second comes just after the allowed lateness has passed, when the job must be available.
func (d *dayBuilder) addProbes(due moment, allowed time.Duration) {
	for _, at := range []moment{due - probeMargin, due + allowed + probeMargin} {
		agent := drawAgent(d.T)
		d.add(at, "collect", func(s *session) { s.pullUntilEmpty(agent) })
	}
}

// repeatID adds a scenario that publishes an id three times: at the start, just before its dedup_window ends, and just
// after the window has ended.
func (d *dayBuilder) repeatID() {
	key, at := d.startScenario(d.queue.window + time.Minute)
	m := message{key: key, id: "order", dedup: oneOf(d.T, "", api.DedupWindow), delay: oneOf(d.T, 0, 0, 10*time.Second)}
	for _, after := range []time.Duration{0, d.queue.window - probeMargin, d.queue.window + windowSweep + probeMargin} {
		d.addPublish(at+after, m)
	}
}

// delayJob adds a scenario that publishes a delayed job, and pulls just before and just after the job is due.
func (d *dayBuilder) delayJob() {
	delay := oneOf(d.T, 90*time.Second, 50*time.Minute, 7*time.Hour, 20*time.Hour)
	key, at := d.startScenario(delay)
	d.addPublish(at, message{key: key, delay: delay})
	d.addProbes(at+delay, moverPoll)
}

// retryNearTTL adds a scenario in which a job fails once, with a backoff that ends just before or just after the job's
// TTL.
func (d *dayBuilder) retryNearTTL() {
	ttl := oneOf(d.T, 2*time.Minute, 3*time.Hour, 12*time.Hour)
	key, at := d.startScenario(ttl)
	m := message{key: key, ttl: ttl, failFor: ttl + oneOf(d.T, -3*probeMargin, probeMargin)}
	d.addPublish(at, m)
	d.addProbes(at+m.failFor, 0)
}

// debounceJob adds a scenario that replaces a job repeatedly, at intervals of gap. Each version is delayed until after
// the next version arrives, so a version runs early only when the maximum debounce wait ends.
func (d *dayBuilder) debounceJob(gap time.Duration) {
	key, at := d.startScenario((chainLength + 2) * gap)
	m := message{key: key, id: "document", replace: true, delay: 2 * gap, maxWait: gap*oneOf[time.Duration](d.T, 3, 5, 9) + gap/2}
	for i := range time.Duration(chainLength) {
		d.addPublish(at+i*gap, m)
	}
	d.addProbes(at+m.maxWait, moverPoll)
}

// addFaults schedules faults shortly before four random actions of the timeline. The queue has recovered by the time of
// the action, so the promise that the action tests still applies.
func (d *dayBuilder) addFaults() {
	times := slices.Clone(d.timeline)
	for range 4 {
		m := drawFault(d.T, &messageStyle{queue: d.queue})
		d.add(oneOf(d.T, times...).at-recoveryTime-2*freezeDuration, m.name, m.run)
	}
}

// steps converts the timeline into steps in time order. It adds a step that stops the agents during each gap longer
// than maxIdleGap.
func (d *dayBuilder) steps() (steps []step) {
	slices.SortStableFunc(d.timeline, func(a, b timedAction) int { return cmp.Compare(a.at, b.at) })
	var last moment
	for _, e := range d.timeline {
		if e.at-last > maxIdleGap {
			wake := e.at - recoveryTime - time.Second
			steps = append(steps, step{at: last + time.Second, actions: []stepAction{{name: string(fleetStopped), run: func(s *session) { s.stopFleet(wake) }}}})
		}
		steps, last = append(steps, step{at: e.at, actions: []stepAction{e.stepAction}}), e.at
	}
	return steps
}

// pullUntilEmpty pulls and acks jobs until a pull returns nothing. If a job's message has failFor set, it nacks the
// first attempt instead.
func (s *session) pullUntilEmpty(agent int) {
	for s.pull(agent, 20, 0, longDuration) > 0 {
		for d := s.claimDelivery(0, intent{}); d != nil; d = s.claimDelivery(0, intent{}) {
			in := intent{result: api.Ack, output: true}
			s.locked(func() {
				for _, p := range s.history.publishes {
					if p.failFor > 0 && p.seq == d.Seq && d.Attempt == 1 {
						in = intent{result: api.Nack, delayed: true, delay: p.failFor}
					}
				}
			})
			s.settle(agent, d, in)
		}
	}
}
