//go:build long

package behaviour

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Of three agents the one that leads the queue is killed or restarted again and again: each second has its message, and only one.
func TestASchedulePublishesOnceWhateverAgentsDo(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	var agents [3]*harness.Agent
	run := func(i int, dir string) {
		agents[i] = harness.StartAgent(t, harness.Settings{ID: fmt.Sprint("agent-", i), NATS: server.URL, YAML: harness.EverySecond, Dir: dir})
	}
	for i := range agents {
		run(i, harness.TempDir(t))
	}
	rounds := harness.BySize(7, 2)
	for round := range rounds {
		time.Sleep(3 * time.Second)
		leader := -1
		harness.Eventually(t, "an agent leads the queue", harness.Timeout, func() bool {
			var q api.QueueStatus
			out, _, _ := harness.Command(t, agents[0], "queues", "jobs", "-o", "json")
			_ = json.Unmarshal([]byte(out), &q)
			_, err := fmt.Sscanf(q.Leader, "agent-%d", &leader)
			return err == nil
		})
		if round%2 == 0 {
			agents[leader].Kill()
		} else {
			agents[leader].Stop()
		}
		run(leader, agents[leader].Dir)
	}
	over := time.Now()
	app := agents[0].App("main")
	came := map[time.Time]int{}
	first, last := over, time.Time{}
	for last.Before(over) {
		got := app.Pull(64, harness.Timeout)
		if len(got) == 0 {
			t.Fatalf("none came after %v", last)
		}
		app.Ack(got...)
		for _, d := range got {
			at := harness.TickTime(t, "tick", d)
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
