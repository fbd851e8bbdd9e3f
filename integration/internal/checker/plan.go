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
	// longDuration is a delay or backoff that outlasts every run but a day, which uses it only in its drills.
	longDuration = time.Hour
)

// A Plan is all that a seed decides.
type Plan struct {
	scripts []script
	// restarts says how each agent ends in the finale.
	restarts [Agents]faultKind
	// Distance is how long the network takes from an agent to NATS, and back as well. A request to another agent passes it four times.
	Distance time.Duration
}

// A script is what happens to one queue.
type script struct {
	queue definition
	drill drill
	steps []step
}

// A step is operations that run concurrently. The next step begins when all have returned.
type step struct {
	at    moment        // after the start of the script, before which the step does not begin
	pause time.Duration // before the step
	// atDue counts the rest from the end of the latest delay, so that operations meet a job as it falls due.
	atDue   bool
	actions []stepAction
}

// A move is an operation within a step.
type stepAction struct {
	name  string
	after time.Duration // from the start of the step
	run   action
}

// Draw returns the plan of a seed.
func Draw(seed int) Plan { return draw(seed, false) }

// DrawForRelease returns a plan without locks, events and schedules by a call, which older releases do not have.
func DrawForRelease(seed int) Plan { return draw(seed, true) }

func draw(seed int, forRelease bool) Plan {
	return rapid.Custom(func(t *rapid.T) Plan {
		var p Plan
		for agent := range Agents {
			p.restarts[agent] = oneOf(t, agentStopped, agentKilled)
		}
		for i := range queuesInPlan {
			p.scripts = append(p.scripts, drawScript(t, fmt.Sprint("q", i), forRelease))
		}
		p.scripts = append(p.scripts, script{queue: drillQueue, drill: drawDrill(t)})
		p.Distance = oneOf(t, 0, 250*time.Microsecond, time.Millisecond)
		return p
	}).Example(seed)
}

// Settings returns the part of an agent's file that defines the plan's queues and capsules.
func (p Plan) Settings() string {
	var queues, capsules strings.Builder
	for _, s := range p.scripts {
		fmt.Fprintf(&queues, "  - %s\n", s.queue)
		fmt.Fprintf(&capsules, "  - {name: %s, queues: [%[1]s], concurrency: 1000, lease: %s}\n", s.queue.name, longDuration)
	}
	return "queues:\n" + queues.String() + "capsules:\n" + capsules.String()
}

func drawScript(t *rapid.T, name string, forRelease bool) script {
	s := script{queue: drawDefinition(t, name), drill: drawDrill(t)}
	s.queue.forRelease, s.queue.subscribes = forRelease, s.queue.subscribes && !forRelease
	style := drawStyle(t, s.queue)
	choices := slices.DeleteFunc(drawMix(t), func(op operation) bool { return op.needsNewAgent && forRelease })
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

// drawMix repeats each operation by its weight. It leaves some out and triples others, because a fault that needs a run of related
// operations hardly ever shows in an even mix.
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

// oneOf draws evenly, whereas rapid.SampledFrom prefers the first values.
func oneOf[T any](t *rapid.T, values ...T) T {
	return rapid.Permutation(values).Draw(t, "choice")[0]
}

// oneIn is true once in n draws, and never if n is 0.
func oneIn(t *rapid.T, n int) bool {
	if n == 0 {
		return false
	}
	choices := make([]bool, n)
	choices[0] = true
	return oneOf(t, choices...)
}

func millis(t *rapid.T, values ...time.Duration) time.Duration {
	return oneOf(t, values...) * time.Millisecond
}
