package integration

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const everySecond = `
queues:
  - {name: jobs, schedules: [{name: tick, every: 1s, key: acme, data: tock}]}
capsules:
  - {name: main, queues: [jobs], concurrency: 10000}
`

// timeOf returns the time of a schedule that a message stands for, as its id says.
func timeOf(t *testing.T, schedule string, d api.Delivery) time.Time {
	t.Helper()
	text, ok := strings.CutPrefix(d.ID, schedule+"@")
	at, err := time.Parse(time.RFC3339, text)
	if !ok || err != nil {
		t.Fatalf("the id %q is not of schedule %s", d.ID, schedule)
	}
	return at
}

// Of three agents the one that leads the queue is killed or restarted again and again: each second has its message, and only one.
func TestASchedulePublishesOnceWhateverAgentsDo(t *testing.T) {
	slow(t)
	t.Parallel()
	server := startNATS(t)
	var agents [3]*agent
	run := func(i int, dir string) {
		agents[i] = startAgent(t, settings{id: fmt.Sprint("agent-", i), nats: server.url, yaml: everySecond, dir: dir})
	}
	for i := range agents {
		run(i, folder(t))
	}
	rounds := often(7, 2)
	for round := range rounds {
		time.Sleep(3 * time.Second)
		leader := -1
		eventually(t, "an agent leads the queue", patience, func() bool {
			var q api.QueueStatus
			out, _, _ := command(t, agents[0], "queues", "jobs", "-o", "json")
			_ = json.Unmarshal([]byte(out), &q)
			_, err := fmt.Sscanf(q.Leader, "agent-%d", &leader)
			return err == nil
		})
		if round%2 == 0 {
			agents[leader].kill()
		} else {
			agents[leader].stop()
		}
		run(leader, agents[leader].dir)
	}
	over := time.Now()
	app := agents[0].app("main")
	came := map[time.Time]int{}
	first, last := over, time.Time{}
	for last.Before(over) {
		got := app.pull(64, patience)
		if len(got) == 0 {
			t.Fatalf("none came after %v", last)
		}
		app.ack(got...)
		for _, d := range got {
			at := timeOf(t, "tick", d)
			came[at]++
			if at.Before(first) {
				first = at
			}
			if at.After(last) {
				last = at
			}
			if d.Key != "acme" || string(d.Payload()) != "tock" || d.EnqueuedAt.Before(at.Add(-5*time.Millisecond)) {
				t.Errorf("%s: key %q, payload %q, published at %v", d.ID, d.Key, d.Payload(), d.EnqueuedAt)
			}
		}
	}
	if over.Sub(first) < time.Duration(rounds)*2*time.Second {
		t.Errorf("the first is of %v, want one from before the agents were killed", first)
	}
	for at := first; !at.After(last); at = at.Add(time.Second) {
		if came[at] != 1 {
			t.Errorf("%v came %d times", at, came[at])
		}
	}
}
