package checker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"pgregory.net/rapid"
)

const (
	queuesInPlan = 4
	// longDuration is a delay, backoff or lease that does not end during an ordinary run. A day-long plan lasts longer,
	// so it uses this delay only in its drills.
	longDuration = time.Hour
)

// A Plan describes one run of the checker: the queues, the operations on each queue, and the faults. A seed determines
// all of it.
type Plan struct {
	scripts []script
	// pipelineFaults happen while the pipelines run, and restores says whether a backup is restored before they drain.
	pipelineFaults []faultKind
	restores       bool
	// restarts says whether each agent is stopped or killed in the restarts at the end of the run.
	restarts [Agents]faultKind
	// Distance is the one-way network latency between an agent and NATS. A request to another agent and its response
	// incur it four times in all.
	Distance time.Duration
}

// A script holds one queue's definition and the steps that run on that queue.
type script struct {
	queue     definition
	drill     drill
	steps     []step
	pipelines []pipelinePlan
}

// A step is a group of operations that run concurrently. The next step begins when all of them have returned.
type step struct {
	at    moment        // the earliest start, measured from the start of the script
	pause time.Duration // how long to sleep before the step
	// atDue starts the pause only when the latest delayed job is due, so that the step's operations coincide with the
	// end of the delay.
	atDue   bool
	actions []stepAction
}

// A stepAction is one named operation within a step.
type stepAction struct {
	name  string
	after time.Duration // the delay from the start of the step
	run   action
}

// DrawForRelease is like [Draw], for a fleet with agents of 1.4.0. Their rings give one tenant only half of max_messages.
func DrawForRelease(seed int) Plan {
	p := Draw(seed)
	for i := range p.scripts {
		p.scripts[i].queue.forRelease = true
	}
	return p
}

// Draw generates the plan for the given seed.
func Draw(seed int) Plan {
	return rapid.Custom(func(t *rapid.T) Plan {
		var p Plan
		for agent := range Agents {
			p.restarts[agent] = oneOf(t, agentStopped, agentKilled)
		}
		for i := range queuesInPlan {
			p.scripts = append(p.scripts, drawScript(t, fmt.Sprint("q", i)))
		}
		p.scripts = append(p.scripts, script{queue: drillQueue, drill: drawDrill(t)})
		p.Distance = oneOf(t, 0, 250*time.Microsecond, time.Millisecond)
		for range oneOf(t, 0, 1, 2) {
			p.pipelineFaults = append(p.pipelineFaults, oneOf(t, agentStopped, agentRestarted, agentKilled, brokerRestarted, brokerFilled))
		}
		p.restores = oneIn(t, 2)
		return p
	}).Example(seed)
}

// FillsNATS reports whether the plan calls [Fleet.FillNATS]. Its streams then reserve less than 32 MiB.
func (p Plan) FillsNATS() bool { return slices.Contains(p.pipelineFaults, brokerFilled) }

// Settings returns the YAML that defines the plan's queues and capsules, for an agent's configuration file.
func (p Plan) Settings() string {
	var queues, capsules strings.Builder
	for _, s := range p.scripts {
		fmt.Fprintf(&queues, "  - %s\n", s.queue)
		fmt.Fprintf(&capsules, "  - {name: %s, queues: [%[1]s], concurrency: 1000, lease: %s}\n", s.queue.name, longDuration)
		fmt.Fprintf(&capsules, "  - {name: %s, queues: [%s]}\n", s.queue.prefetchCapsule(), s.queue.name)
	}
	events := ""
	if p.FillsNATS() {
		events = "events: {max_bytes: 4MiB}\n"
	}
	return events + "queues:\n" + queues.String() + "capsules:\n" + capsules.String()
}

func drawScript(t *rapid.T, name string) script {
	s := script{queue: drawDefinition(t, name), drill: drawDrill(t)}
	s.queue.pressure = drawPressure(t, s.queue)
	choices := drawMix(t)
	if oneIn(t, 6) { // few random queues have none of the limits that rule out prefetch
		s.queue.removePrefetchObstacles()
		choices = append(choices, slices.Repeat([]operation{prefetchOperation}, len(choices)/15)...)
	}
	s.pipelines = drawPipelines(t, s.queue)
	style := drawStyle(t, s.queue)
	faults := oneOf(t, 0, 1, 1, 2)
	length := oneOf(t, 30, 45, 60)
	for i := range length {
		style.idGeneration = i / 15
		next := step{pause: millis(t, 0, 0, 0, 0, 0, 5, 20, 60, 150), atDue: oneIn(t, 10)}
		width := oneOf(t, 1, 1, 1, 1, 2, 2, 3)
		if faults > 0 && oneIn(t, length/2) {
			faults--
			next.actions, width = []stepAction{drawFault(t, style)}, oneOf(t, 0, 2, 4)
		}
		for range width {
			op := oneOf(t, choices...)
			m := stepAction{name: op.name, run: op.draw(t, style)}
			if len(next.actions) > 0 {
				m.after = millis(t, 0, 0, 1, 3, 10)
			}
			next.actions = append(next.actions, m)
		}
		s.steps = append(s.steps, next)
	}
	return s
}

// drawMix returns the list from which a script picks its operations. Each operation appears in proportion to its
// weight, but some are randomly omitted and others are tripled. An even mix would rarely expose a bug that needs a
// series of related operations.
func drawMix(t *rapid.T) (choices []operation) {
	for _, op := range operations {
		factor := oneOf(t, 0, 1, 1, 3)
		if op.always {
			factor = max(factor, 1)
		}
		for range op.weight * factor {
			choices = append(choices, op)
		}
	}
	return choices
}

// oneOf returns one of the values, each with the same probability. It does not use rapid.SampledFrom, which prefers the
// first values.
func oneOf[T any](t *rapid.T, values ...T) T {
	return rapid.Permutation(values).Draw(t, "choice")[0]
}

// oneIn returns true with a probability of 1 in n. It always returns false if n is 0.
func oneIn(t *rapid.T, n int) bool {
	if n == 0 {
		return false
	}
	choices := make([]bool, n)
	choices[0] = true
	return oneOf(t, choices...)
}

// millis picks one of the values at random, and interprets it as a number of milliseconds.
func millis(t *rapid.T, values ...time.Duration) time.Duration {
	return oneOf(t, values...) * time.Millisecond
}
