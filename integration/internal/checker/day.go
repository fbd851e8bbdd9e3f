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
	// dayLength is when the last event of a day happens at the latest. The history, which keeps jobs for 24 hours, still has them all then.
	dayLength = 23 * time.Hour
	// probeMargin is how long before or after a promised time a day probes it. It exceeds rounding.
	probeMargin = 5 * time.Millisecond
	// maxIdleGap is the longest gap between two events in which the agents keep running. Idle agents poll NATS, so a whole day of
	// that would take minutes of processor time.
	maxIdleGap = 3 * time.Minute
	// chainLength is how many versions of one job a day publishes.
	chainLength = 24
)

// An event is a move at a fixed time after the start of a day.
type timedAction struct {
	at moment
	stepAction
}

// A day is a timeline that is being drawn. Each of its stories has a tenant of its own.
type dayBuilder struct {
	*rapid.T
	queue         definition
	timeline      []timedAction
	scenarioCount int
	messageCount  int // messages so far
}

// DrawDay returns the plan of a seed that spans almost a day, and so needs virtual time. It has one queue without limits. Its calls
// come just before and just after the times at which ids become free, jobs fall due, and TTLs and longest waits end.
func DrawDay(seed int) Plan {
	return rapid.Custom(func(t *rapid.T) Plan {
		d := &dayBuilder{T: t, queue: definition{name: "day", levels: 1, fair: true, history: true, punctual: true, ackWait: 10 * time.Second}}
		d.queue.window = oneOf(t, 2*time.Minute, 20*time.Minute, 6*time.Hour)
		for _, addScenario := range []func(){d.repeatID, d.repeatID, d.repeatID, d.delayJob, d.delayJob, d.retryNearTTL, d.retryNearTTL} {
			addScenario()
		}
		d.debounceJob(4 * time.Second) // under one leader
		d.debounceJob(11 * time.Minute)
		d.addFaults()
		p := Plan{scripts: []script{{queue: d.queue, drill: drawDrill(t), steps: d.steps()}}}
		for agent := range Agents {
			p.restarts[agent] = oneOf(t, agentStopped, agentKilled)
		}
		return p
	}).Example(seed)
}

// startScenario returns the tenant of a new story, and a start from which it ends within the day.
func (d *dayBuilder) startScenario(length time.Duration) (key string, at moment) {
	d.scenarioCount++
	latest := dayLength - length - time.Minute
	at = time.Minute + latest/8*time.Duration(oneOf(d.T, 0, 1, 2, 3, 4, 5, 6, 7))
	return fmt.Sprint("t", d.scenarioCount), at.Truncate(time.Second) + time.Duration(rapid.IntRange(0, 60_000).Draw(d.T, "offset"))*time.Millisecond
}

func (d *dayBuilder) add(at moment, name string, run action) {
	d.timeline = append(d.timeline, timedAction{at: at, stepAction: stepAction{name: name, run: run}})
}

// addPublish adds a publish, after which the app works on whatever can run.
func (d *dayBuilder) addPublish(at moment, m message) {
	d.messageCount++
	m.name = fmt.Sprint("m", d.messageCount)
	agent := drawAgent(d.T)
	d.add(at, "publish", func(s *session) {
		s.publish(agent, m)
		s.pullUntilEmpty(agent)
	})
}

// addProbes adds a pull just before a job may start, and one just after it must have become available.
func (d *dayBuilder) addProbes(due moment, allowed time.Duration) {
	for _, at := range []moment{due - probeMargin, due + allowed + probeMargin} {
		agent := drawAgent(d.T)
		d.add(at, "collect", func(s *session) { s.pullUntilEmpty(agent) })
	}
}

// repeatID publishes an id again just inside its dedup_window, and just outside.
func (d *dayBuilder) repeatID() {
	key, at := d.startScenario(d.queue.window + time.Minute)
	m := message{key: key, id: "order", dedup: oneOf(d.T, "", api.DedupWindow), delay: oneOf(d.T, 0, 0, 10*time.Second)}
	for _, after := range []time.Duration{0, d.queue.window - probeMargin, d.queue.window + windowSweep + probeMargin} {
		d.addPublish(at+after, m)
	}
}

func (d *dayBuilder) delayJob() {
	delay := oneOf(d.T, 90*time.Second, 50*time.Minute, 7*time.Hour, 20*time.Hour)
	key, at := d.startScenario(delay)
	d.addPublish(at, message{key: key, delay: delay})
	d.addProbes(at+delay, moverPoll)
}

// retryNearTTL fails a job once, with a backoff that ends just before or just after its TTL.
func (d *dayBuilder) retryNearTTL() {
	ttl := oneOf(d.T, 2*time.Minute, 3*time.Hour, 12*time.Hour)
	key, at := d.startScenario(ttl)
	m := message{key: key, ttl: ttl, failFor: ttl + oneOf(d.T, -3*probeMargin, probeMargin)}
	d.addPublish(at, m)
	d.addProbes(at+m.failFor, 0)
}

// debounceJob replaces a job at every gap. Each version asks for a delay beyond the next one, so only the longest wait lets some through.
func (d *dayBuilder) debounceJob(gap time.Duration) {
	key, at := d.startScenario((chainLength + 2) * gap)
	m := message{key: key, id: "document", replace: true, delay: 2 * gap, maxWait: gap*oneOf[time.Duration](d.T, 3, 5, 9) + gap/2}
	for i := range time.Duration(chainLength) {
		d.addPublish(at+i*gap, m)
	}
	d.addProbes(at+m.maxWait, moverPoll)
}

// addFaults puts faults shortly before some events. They are over by then, so the event's promise still holds.
func (d *dayBuilder) addFaults() {
	times := slices.Clone(d.timeline)
	for range 4 {
		m := drawFault(d.T, &messageStyle{queue: d.queue})
		d.add(oneOf(d.T, times...).at-recoveryTime-2*freezeDuration, m.name, m.run)
	}
}

// steps returns the timeline in order. The agents are stopped during its long gaps.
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

// pullUntilEmpty pulls until nothing comes. It acks each job, except the first attempt of one that is meant to fail.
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
