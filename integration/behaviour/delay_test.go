//go:build long

package behaviour

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// cancelDelay cancels through the command, as an operator does, and returns its exit code and what it said on stderr.
func cancelDelay(t *testing.T, a *harness.Agent, queue string, handles ...string) (code int, stderr string) {
	t.Helper()
	_, stderr, code = harness.Command(t, a, append([]string{"delayed", "cancel", queue}, handles...)...)
	return code, stderr
}

// Every time is kept to, whatever agents and server go through: killed again and again, they lose no delayed message, deliver
// none twice, and none early.
func TestDelayedMessagesComeOnceThroughCrashes(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	dirs := []string{harness.TempDir(t), harness.TempDir(t)}
	run := func(i int) *harness.Agent {
		return harness.StartAgent(t, harness.Settings{ID: fmt.Sprint("agent-", i), NATS: server.URL, YAML: harness.ThreeLevels, Dir: dirs[i]})
	}
	agents := []*harness.Agent{run(0), run(1)}
	const n = 300
	var lines []string
	due := map[string]time.Time{}
	for i := range n {
		at := time.Now().Add(2500*time.Millisecond + time.Duration(i)*10*time.Millisecond)
		name := fmt.Sprint("m", i)
		due[name] = at
		lines = append(lines, fmt.Sprintf(`{"data":%q,"at":%q}`, name, at.Format(time.RFC3339Nano)))
	}
	for i, r := range agents[0].BatchText("jobs", []byte(strings.Join(lines, "\n"))) {
		if r.Error != nil || r.Delayed == "" && time.Now().Before(due[fmt.Sprint("m", i)]) {
			t.Fatalf("%+v", r)
		}
	}
	var died time.Time // before the first is due, unless the machine is busy
	for i := range 6 {
		time.Sleep(400 * time.Millisecond)
		if i == 2 {
			server.Kill()
			died = time.Now()
			server.Start()
			continue
		}
		agents[i%2].Kill()
		agents[i%2] = run(i % 2)
	}
	came := map[string]int{}
	app := agents[0].App("main")
	for len(came) < n {
		got := app.Pull(64, harness.Timeout)
		if len(got) == 0 {
			t.Fatalf("%d of %d came", len(came), n)
		}
		app.Ack(got...)
		for _, d := range got {
			name := string(d.Payload())
			came[name]++
			if early := due[name].Sub(d.EnqueuedAt); early > 5*time.Millisecond {
				t.Errorf("%s came %v early", name, early)
			}
		}
	}
	app.Flush()
	harness.Eventually(t, "the originals follow their copies", harness.Timeout, func() bool { return harness.DelayedList(t, agents[0], "jobs").Total == 0 })
	app.WantEmpty()
	for name, times := range came {
		mayDouble := due[name].Before(died) // it may have been on its way into the queue
		if times > 2 || times == 2 && !mayDouble {
			t.Errorf("%s came %d times", name, times)
		}
	}
	harness.Equal(t, "left", harness.DelayedList(t, agents[0], "jobs").Total, 0)
}

func TestDelayedMessagesAreListedAndCancelled(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{YAML: harness.ThreeLevels})
		at := time.Now().Add(2 * time.Hour).UTC().Truncate(time.Millisecond)
		second := a.Publish("jobs", "second", api.HeaderAt, at.Format(time.RFC3339Nano), api.HeaderPriority, "low", api.HeaderKey, "acme", api.HeaderID, "i2")
		first := a.Publish("jobs", "first", api.HeaderDelay, "1h")
		past := a.Publish("jobs", "past", api.HeaderAt, "2020-01-01T00:00:00Z")
		if past.Delayed != "" || past.Seq == 0 {
			t.Errorf("a time that has passed: %+v, want a message for now", past)
		}
		list := harness.DelayedList(t, a, "jobs")
		if len(list.Delayed) != 2 || list.Total != 2 || list.Delayed[0].Handle != first.Delayed || list.Delayed[1].Handle != second.Delayed {
			t.Fatalf("listed %+v", list)
		}
		got := list.Delayed[1]
		if !got.At.Equal(at) || got.Priority != 2 || got.Key != "acme" || got.ID != "i2" || got.Bytes != len("second") || got.Due {
			t.Errorf("listed %+v", got)
		}
		q := a.Queue("jobs")
		harness.Equal(t, "counted by level", fmt.Sprint(q.LevelStats[0].Delayed, q.LevelStats[1].Delayed, q.LevelStats[2].Delayed, q.Delayed, q.Waiting), "0 1 1 2 1")
		if out, _, _ := harness.Command(t, a, "delayed", "list", "jobs", "--max", "1"); !strings.Contains(out, first.Delayed) || strings.Contains(out, second.Delayed) || !strings.Contains(out, "and 1 more of 2") {
			t.Errorf("the table is\n%s", out)
		}
		if code, stderr := cancelDelay(t, a, "jobs", first.Delayed); code != 0 {
			t.Errorf("cancel: exit code %d, %s", code, stderr)
		}
		for _, handle := range []string{first.Delayed, "nonsense", "*"} {
			if code, stderr := cancelDelay(t, a, "jobs", handle); code != 1 || !strings.Contains(stderr, "unknown_handle") {
				t.Errorf("cancel %s: exit code %d, %s", handle, code, stderr)
			}
		}
		harness.Equal(t, "left", harness.DelayedList(t, a, "jobs").Total, 1)
		if code, stderr := cancelDelay(t, a, "jobs", "nonsense", second.Delayed); code != 1 || !strings.Contains(stderr, "nonsense") {
			t.Errorf("cancel of several: exit code %d, %s", code, stderr)
		}
		harness.Equal(t, "left", harness.DelayedList(t, a, "jobs").Total, 0)
		app := a.App("main")
		harness.Equal(t, "what waits", string(app.Take(1, 1)[0].Payload()), "past")
		app.WantEmpty()
	})
}

// In a queue that publishers keep full, through another agent, a message whose time has come gets its chance.
func TestADueMessageGetsInBesideNewOnes(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server, yaml := harness.StartNATS(t), `
queues: [{name: jobs, limits: {max_messages: 5}}]
capsules: [{name: main, queues: [jobs], concurrency: 10}]
`
	a := harness.StartAgent(t, harness.Settings{ID: "one", NATS: server.URL, YAML: yaml})
	harness.Equal(t, "who moves what is due", a.Queue("jobs").Leader, "one")
	b := harness.StartAgent(t, harness.Settings{ID: "two", NATS: server.URL, YAML: yaml})
	a.Publish("jobs", "due", api.HeaderDelay, "1s")
	due := time.Now().Add(time.Second)
	ctx, stop := context.WithCancel(t.Context())
	var publishers sync.WaitGroup
	for range 4 {
		publishers.Go(func() {
			for client := b.Client(); ctx.Err() == nil; {
				_, _, _ = b.Call(client, http.MethodPost, "/v1/queues/jobs/messages", []byte("new"))
			}
		})
	}
	defer publishers.Wait()
	defer stop()
	app, before := a.App("main"), 0
	for end := time.Now().Add(harness.Timeout); time.Now().Before(end); {
		for _, d := range app.Pull(1, harness.Timeout) {
			if string(d.Payload()) == "due" {
				t.Logf("%d newer ones came before it, and it was %v late", before, time.Since(due))
				if before > 1000 {
					t.Error("that is too many")
				}
				return
			}
			if app.Ack(d); time.Now().After(due) {
				before++
			}
			time.Sleep(5 * time.Millisecond) // the work
		}
	}
	t.Errorf("it does not come, after %d newer ones", before)
}
