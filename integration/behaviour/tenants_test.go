//go:build long

package behaviour

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// streamsWith names the streams in which a message has a text.
func streamsWith(s *harness.NATSServer, text string) (found []string) {
	ctx := s.T.Context()
	js, _ := jetstream.New(s.Connect())
	for info := range js.ListStreams(ctx).Info() {
		stream, err := js.Stream(ctx, info.Config.Name)
		for seq := info.State.FirstSeq; err == nil && info.State.Msgs > 0 && seq <= info.State.LastSeq; seq++ {
			if m, _ := stream.GetMsg(ctx, seq); m != nil && bytes.Contains(m.Data, []byte(text)) {
				found = append(found, info.Config.Name)
				break
			}
		}
	}
	return found
}

func TestACustomerFromSignUpToErasure(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: harness.PlannedQueue}
		a, b := harness.StartAgent(t, s), harness.StartAgent(t, s)
		killAll := func() {
			a.Kill()
			b.Kill()
			a, b = harness.StartAgent(t, s), harness.StartAgent(t, s)
		}
		tenant := func() api.Tenant { return harness.AdminQueueCall[api.Tenant](b, 200, http.MethodGet, "/keys/acme", "") }
		follows := func(plan, from string) {
			t.Helper()
			for range 2 {
				harness.Eventually(t, "the plan is "+plan, harness.Timeout, func() bool { p := tenant(); return p.Plan == plan && p.PlanFrom == from })
				killAll()
			}
		}
		refusal := harness.AdminQueueCall[struct{ Error api.Error }](a, 400, http.MethodPut, "/keys/acme/plan", `{"plan":"gold"}`)
		harness.Equal(t, "an unknown plan", refusal.Error.Message, `queue jobs has no plan "gold": use one of default, free, premium`)

		harness.AdminQueueCall[api.KeyPlan](a, 200, http.MethodPut, "/keys/acme/plan", `{"plan":"premium"}`)
		for range 8 {
			a.Publish("jobs", "secret", "Fairlead-Key", "acme", "Fairlead-Plan", "free", "Fairlead-Cost", "50000")
		}
		follows("premium", api.PlanOverride)
		running := a.App("jobs").Hold(6)
		if p := tenant(); p.Weight != 5 || p.InFlight != 6 || p.Waiting != 2 || len(p.HeldBack) != 1 || p.HeldBack[0].Because != api.HeldByInFlight {
			t.Errorf("on premium: %+v", p)
		}
		a.SettleOne(running[0], api.Settlement{Result: api.Ack, Output: `"secret"`})
		a.SettleOne(running[1], api.Settlement{Result: api.Reject, Reason: "secret"})
		a.SettleOne(running[2], api.Settlement{Result: api.Nack, Reason: "secret"})

		harness.Equal(t, "without the assignment", harness.AdminQueueCall[api.KeyPlan](a, 200, http.MethodDelete, "/keys/acme/plan", "").From, api.PlanMessages)
		follows("free", api.PlanMessages)
		if p := tenant(); p.Budgets[0].Left < -100 || p.Budgets[0].Left > -90 || time.Until(p.Budgets[0].FullAt) > 2*time.Hour {
			t.Errorf("after the downgrade: %+v", p.Budgets)
		}

		harness.AdminQueueCall[api.KeyPlan](a, 200, http.MethodPut, "/keys/acme/plan", `{"plan":"free"}`)
		harness.AdminQueueCall[api.Paused](a, 200, http.MethodPost, "/keys/acme/pause", "")
		a.Publish("jobs", "secret", "Fairlead-Key", "acme", "Fairlead-Delay", "1h")
		a.Publish("jobs", "kept", "Fairlead-Key", "other", "Fairlead-Delay", "1h")
		a.Publish("jobs", "kept", "Fairlead-Key", "other")
		erased := harness.AdminQueueCall[api.Erased](b, 200, http.MethodPost, "/keys/acme/erase", "")
		if erased.Waiting+erased.Running != 7 || erased.Dead != 1 || time.Until(erased.GoneBy).Round(5*time.Minute) != time.Hour {
			t.Errorf("erased: %+v", erased)
		}
		for range 2 {
			follows("default", api.PlanDefault)
			jobs := harness.AdminQueueCall[api.JobList](a, 200, http.MethodGet, "/jobs", "").Jobs
			if p := tenant(); len(jobs) != 2 || jobs[0].Key != "other" || jobs[1].Key != "other" || p.Paused || p.Waiting+p.Delayed+p.Dead != 0 {
				t.Fatalf("after the erasure: %+v, and the jobs %+v", p, jobs)
			}
			harness.AdminQueueCall[any](a, 404, http.MethodGet, fmt.Sprint("/jobs/", running[0].Seq), "")
			harness.Equal(t, "what a repeated erasure finds", harness.AdminQueueCall[api.Erased](a, 200, http.MethodPost, "/keys/acme/erase", "").Waiting, 0)
		}
	})
}

// The history's age and the journal's scrub decide gone_by. This looks at what leaves earlier.
func TestAnErasedTenantLeavesTheStreams(t *testing.T) {
	harness.Slow(t)
	for window, ids := range map[string]bool{"1h": false, "8s": true} { // only jobs with ids wait for the window
		harness.RunVirtually(t, window, func(t *testing.T) {
			server := harness.StartNATS(t)
			a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "queues: [{name: jobs, fair_share: true, history: 2s, dedup_window: " + window + "}]\n"})
			a.Publish("jobs", "holds up the floor", "Fairlead-Key", "other")
			a.App("jobs").Hold(1)
			for i := range 100 {
				headers := []string{"Fairlead-Key", "acme", "Fairlead-Delay", []string{"0s", "1h"}[i/90]}
				if ids || i >= 90 {
					headers = append(headers, "Fairlead-Id", fmt.Sprint(i))
				}
				a.Publish("jobs", "secret", headers...)
			}
			for i, d := range a.App("jobs").Hold(4) {
				a.SettleOne(d, []api.Settlement{{Result: api.Ack, Output: `"secret"`}, {Result: api.Reject}}[i%2])
			}
			harness.AdminQueueCall[api.Erased](a, 200, http.MethodPost, "/keys/acme/erase", "")
			harness.Eventually(t, "no stream has its payloads or outputs", harness.Timeout, func() bool { return len(streamsWith(server, "secret")) == 0 })
			harness.Equal(t, "the streams with the other tenant's job", strings.Join(streamsWith(server, "holds up"), " "), "FL_Q_jobs")
		})
	}
}

// NATS rebuilds the ids that it knows from the messages that it has.
func TestAnIDThatAnErasureHasFreedHoldsOverARestartOfNATS(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "queues: [{name: jobs, fair_share: true, dedup_window: 3h}]\n"})
	publish := func() bool { return a.Publish("jobs", "x", "Fairlead-Key", "acme", "Fairlead-Id", "sync").Duplicate }
	a.Publish("jobs", "holds up the floor", "Fairlead-Key", "other")
	a.App("jobs").Hold(1)
	a.Publish("jobs", "has no id", "Fairlead-Key", "acme")
	publish()
	a.App("jobs").Take(2, 2)
	erased := harness.AdminQueueCall[api.Erased](a, 200, http.MethodPost, "/keys/acme/erase", "")
	harness.Equal(t, "gone_by", time.Until(erased.GoneBy).Truncate(time.Hour), 3*time.Hour)
	harness.Eventually(t, "the erasure has removed what it may", harness.Timeout, func() bool { return len(streamsWith(server, "has no id")) == 0 })
	harness.Equal(t, "a duplicate of the job that was done", publish(), false)
	server.Kill()
	server.Start()
	harness.Eventually(t, "a publish is answered", harness.Timeout, func() bool {
		again, refusal := a.TryPublish("jobs", "x", "Fairlead-Key", "acme", "Fairlead-Id", "sync")
		if refusal == nil {
			harness.Equal(t, "a duplicate after the restart", again.Duplicate, true)
		}
		return refusal == nil
	})
}

func TestErasingFreesAnIDWhoseDelayedVersionWasReplaced(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: jobs, fair_share: true, dedup_window: 1h}]\n"})
		publish := func(more ...string) api.Published {
			return a.Publish("jobs", "x", append([]string{"Fairlead-Key", "acme", "Fairlead-Id", "sync"}, more...)...)
		}
		publish("Fairlead-Delay", "1h", "Fairlead-Replace", "true")
		publish("Fairlead-Replace", "true")
		a.App("jobs").Take(1, 1)
		harness.Equal(t, "a duplicate of the version that is done", publish().Duplicate, true)
		harness.AdminQueueCall[api.Erased](a, 200, http.MethodPost, "/keys/acme/erase", "")
		harness.Equal(t, "a duplicate after the erasure", publish().Duplicate, false)
	})
}

func TestAnIDThatAnErasureHasFreedStaysTakenWhenItsNewJobIsReplaced(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: jobs, fair_share: true, dedup_window: 1h}]\n"})
		publish := func(more ...string) api.Published {
			return a.Publish("jobs", "x", append([]string{"Fairlead-Key", "acme", "Fairlead-Id", "sync"}, more...)...)
		}
		publish()
		publish("Fairlead-Replace", "true")
		harness.AdminQueueCall[api.Erased](a, 200, http.MethodPost, "/keys/acme/erase", "")
		harness.Equal(t, "a duplicate after the erasure", publish().Duplicate, false)
		publish("Fairlead-Replace", "true")
		harness.Equal(t, "a duplicate after the replacement", publish().Duplicate, true)
	})
}

func TestASnoozedQueueWaitsUntilItIsResumed(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: harness.PlannedQueue}
		a, b := harness.StartAgent(t, s), harness.StartAgent(t, s)
		for _, scope := range []string{api.ScopeQueue, api.ScopeKey} {
			a.Publish("jobs", "refused", "Fairlead-Key", "acme")
			harness.Equal(t, "the snooze", b.SettleOne(b.App("jobs").Hold(1)[0], api.Settlement{Result: api.Snooze, Delay: "8760h", Scope: scope}), api.StatusOK)
			key, path := "other", "/resume"
			if scope == api.ScopeKey {
				key, path = "acme", "/keys/acme/resume"
			}
			a.Publish("jobs", "next", "Fairlead-Key", key)
			a.Kill()
			a = harness.StartAgent(t, s)
			harness.Equal(t, "what holds the jobs", b.Queue("jobs").HeldBack[0].Because, api.HeldBySnooze)
			harness.Equal(t, "jobs that start", len(b.App("jobs").Pull(2, 0)), 0)
			harness.Equal(t, "the resume ends the snooze", harness.AdminQueueCall[api.Paused](b, 200, http.MethodPost, path, "").Unsnoozed, true)
			harness.Equal(t, "jobs that start then", len(b.App("jobs").Take(2, 2)), 2)
		}
	})
}

func TestATenantHasOnlySoManyDelayedJobs(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{YAML: harness.PlannedQueue})
		var lines strings.Builder
		for i := range 10 {
			fmt.Fprintf(&lines, "{\"data\":\"x\",\"key\":\"t%d\",\"delay\":\"1h\"}\n", i%2)
		}
		for i, r := range a.BatchText("jobs", []byte(lines.String())) {
			if refused := r.Error != nil && r.Error.Code == api.CodeQueueFull && r.Error.Reason == "max_delayed_per_key"; refused != (i >= 6) {
				t.Errorf("line %d: %+v", i, r)
			}
		}
		a.Publish("jobs", "at once", "Fairlead-Key", "t0")
		harness.AdminQueueCall[api.Cancelled](a, 200, http.MethodPost, "/cancel", `{"key":"t1"}`)
		a.Publish("jobs", "room again", "Fairlead-Key", "t1", "Fairlead-Delay", "1h", "Fairlead-Weight", "3")
		harness.Equal(t, "the delayed jobs of t0", harness.AdminQueueCall[api.Tenant](a, 200, http.MethodGet, "/keys/t0", "").Delayed, 3)
	})
}

func TestStatusShowsThePublishedWeight(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{YAML: harness.PlannedQueue})
		a.Queue("jobs") // waits for a leader, which then hears of the job; a later one would know the weight only after a read
		a.Publish("jobs", "x", "Fairlead-Key", "acme", "Fairlead-Weight", "3")
		harness.Equal(t, "while the job waits", a.Queue("jobs").Keys[0].Weight, 3)
		a.App("jobs").Take(1, 1)
		harness.Equal(t, "afterwards", harness.AdminQueueCall[api.Tenant](a, 200, http.MethodGet, "/keys/acme", "").Weight, 3)
	})
}
