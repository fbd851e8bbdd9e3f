//go:build long

package recovery

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A message that takes its agent down each time is handed out max_attempts times, whoever runs it.
func TestAMessageThatKillsItsAgents(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	t.Run("many consumers", func(t *testing.T) { harness.Parallel(t); killAgents(t, harness.ThreeAttempts) })
	t.Run("single active consumer", func(t *testing.T) {
		harness.Parallel(t)
		killAgents(t, "coordination: {lease_ttl: 2s, heartbeat_interval: 500ms, stale_after: 2s}"+
			strings.NewReplacer("fair_share: true", "single_active_consumer: true", "ack_wait: 1s", "ack_wait: 2s").Replace(harness.ThreeAttempts))
	})
}

func killAgents(t *testing.T, yaml string) {
	server := harness.StartNATS(t)
	start := func(id string) *harness.Agent {
		return harness.StartAgent(t, harness.Settings{ID: id, NATS: server.URL, YAML: yaml})
	}
	next := start("a0")
	sent := next.Publish("jobs", "poison", api.HeaderPriority, "0")
	for attempt := 1; attempt <= 3; attempt++ {
		a := next
		got := a.App("main").Pull(1, harness.Timeout)
		if len(got) != 1 || got[0].Attempt != attempt {
			t.Fatalf("attempt %d: %+v", attempt, got)
		}
		next = start(fmt.Sprintf("a%d", attempt))
		a.Kill()
	}
	next.Publish("jobs", "behind it", api.HeaderPriority, "0")
	app := next.App("main")
	harness.Equal(t, "what still works", string(app.Take(1, 1)[0].Payload()), "behind it")
	// The last death is known when its ack_wait is over, and somebody asks.
	harness.Eventually(t, "it is a dead letter", harness.Timeout, func() bool {
		if got := app.Pull(1, 0); len(got) > 0 {
			t.Fatalf("handed out once more: attempt %d of %s", got[0].Attempt, got[0].Payload())
		}
		return len(next.Dead("jobs")) == 1
	})
	d := next.Dead("jobs")[0]
	if d.Seq != sent.Seq || d.Reason != "max_attempts" || d.Attempts != 3 || !strings.Contains(d.LastError, "died") {
		t.Errorf("%+v", d)
	}
	if q := next.Queue("jobs"); q.Waiting+q.InFlight+q.Delayed != 0 {
		t.Errorf("the queue has %+v", q.QueueSummary)
	}
}

// The dead-letter stream is deleted underneath: a reject is told so, the message is not lost and not handed out, and moves
// as soon as there is a place for it.
func TestTheDeadLetterStreamIsDeletedUnderneath(t *testing.T) {
	harness.Slow(t)
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: strings.Replace(harness.ThreeAttempts, "[200ms, 400ms]", "[200ms, 1s]", 1)})
		js, err := jetstream.New(server.Connect())
		if err != nil {
			t.Fatal(err)
		}
		config := func() jetstream.StreamConfig {
			s, err := js.Stream(t.Context(), "FL_DEAD_jobs")
			if err != nil {
				t.Fatal(err)
			}
			return s.CachedInfo().Config
		}()
		harness.LogFault(t, "deleted", "stream of dead letters")
		if err := js.DeleteStream(t.Context(), "FL_DEAD_jobs"); err != nil {
			t.Fatal(err)
		}
		sent := a.Publish("jobs", "x")
		app := a.App("main")
		d := app.Pull(1, harness.Timeout)
		harness.Equal(t, "reject", a.SettleOne(d[0], api.Settlement{Result: api.Reject, Reason: "bad"}), api.StatusUnavailable)
		harness.Eventually(t, "the log tells it", harness.Timeout, func() bool { return strings.Contains(a.Stderr.String(), "FL_DEAD_jobs is missing") })
		if got := app.Pull(1, 2500*time.Millisecond); len(got) > 0 {
			t.Fatalf("handed out although it was rejected: attempt %d", got[0].Attempt)
		}
		if q := a.Queue("jobs"); q.Waiting+q.InFlight+q.Delayed != 1 {
			t.Errorf("the queue has %+v", q.QueueSummary)
		}
		if _, err := js.CreateStream(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		harness.Eventually(t, "it is moved", harness.Timeout, func() bool {
			if got := app.Pull(1, 0); len(got) > 0 {
				t.Fatalf("handed out: attempt %d", got[0].Attempt)
			}
			return len(a.Dead("jobs")) == 1
		})
		if got := a.Dead("jobs")[0]; got.Seq != sent.Seq || got.Reason != "rejected" || got.LastError != "bad" {
			t.Errorf("%+v", got)
		}
	})
}

// An outage in the middle loses nothing: what was given up is in the dead letters or still in its queue, never in both.
func TestTheServerDiesWhileMessagesDie(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: strings.Replace(harness.ThreeAttempts, "concurrency: 10", "concurrency: 500", 1)})
	const n = 300
	a.Batch("jobs", harness.BatchJobs(n, "m", harness.BatchJob{})...)
	app := a.App("main")
	var held []api.Delivery
	for len(held) < n {
		held = append(held, app.Pull(n-len(held), harness.Timeout)...)
	}
	var rejects []api.Settlement
	for _, d := range held {
		rejects = append(rejects, api.Settlement{Token: d.Token, Result: api.Reject})
	}
	results := make(chan []api.SettleResult, 1)
	go func() { results <- a.Settle(rejects...) }()
	server.Kill()
	server.Start()
	moved := map[string]bool{}
	for answers := <-results; len(rejects) > 0; answers = a.Settle(rejects...) { // ask again, as unavailable says
		again, rest := rejects[:0:0], held[:0:0]
		for i, r := range answers {
			switch r.Status {
			case api.StatusOK:
				moved[string(held[i].Payload())] = true
			case api.StatusUnavailable:
				again, rest = append(again, rejects[i]), append(rest, held[i])
			}
		}
		rejects, held = again, rest
	}
	// The app goes on to reject whatever it gets.
	harness.Eventually(t, "all are dead letters", 2*harness.Timeout, func() bool {
		got, err := app.TryPull(n, 200*time.Millisecond)
		if err != nil {
			return false
		}
		for _, d := range got {
			if moved[string(d.Payload())] {
				t.Errorf("%s came again after its reject was answered ok", d.Payload())
			}
			app.Settle = append(app.Settle, api.Settlement{Token: d.Token, Result: api.Reject})
		}
		list, err := a.AdminClient().Dead(t.Context(), "jobs", 1000)
		return err == nil && len(list.Dead) >= n
	})
	seen := map[uint64]bool{}
	for _, d := range a.Dead("jobs") {
		if seen[d.Seq] {
			t.Errorf("%d has two dead letters", d.Seq)
		}
		seen[d.Seq] = true
	}
	harness.Equal(t, "dead letters", len(seen), n)
	harness.Eventually(t, "none is left in the queue", harness.Timeout, func() bool {
		_, _ = app.TryPull(1, 0)
		q := a.Queue("jobs")
		return q.Waiting+q.InFlight+q.Delayed == 0
	})
}
