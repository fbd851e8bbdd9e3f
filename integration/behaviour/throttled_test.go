//go:build long

package behaviour

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// awaitHeldBack waits until the status of queue jobs gives this reason.
func awaitHeldBack(a *harness.Agent, because string) {
	a.T.Helper()
	harness.Eventually(a.T, "held_back says "+because, harness.Timeout, func() bool {
		return slices.ContainsFunc(a.Queue("jobs").HeldBack, func(h api.HeldBack) bool { return h.Because == because })
	})
}

func TestASnoozedTenantThroughAKillOfTheLeader(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		p, a := harness.StartTwoAgents(t, "retry: {max_attempts: 1}")
		worker := a.App("jobs")
		a.Batch("jobs", harness.BatchJobs(5, "long", harness.BatchJob{Key: "long"})...)
		a.MustRun("snooze", worker.Hold(1)[0].Token, "--delay", "1h", "--scope", "key")
		a.Batch("jobs", harness.BatchJobs(5, "short", harness.BatchJob{Key: "short"})...)
		delay := time.Minute
		d, from := worker.Hold(1)[0], time.Now()
		harness.Equal(t, "the snooze", a.SettleOne(d, api.Settlement{Result: api.Snooze, Delay: delay.String(), Scope: api.ScopeKey}), api.StatusOK)

		p.Kill(p.Leader())
		awaitHeldBack(a, api.HeldBySnooze)
		a.Batch("jobs", harness.BatchJobs(20, "other", harness.BatchJob{Key: "other"})...)
		for range 25 {
			got := worker.Pull(1, delay+harness.Timeout)
			if len(got) == 0 || got[0].Key == "long" || got[0].Key == "short" && time.Since(from) != delay {
				t.Fatalf("%v after the snooze came %q", time.Since(from), harness.Payloads(got))
			}
			harness.Equal(t, "the attempt", got[0].Attempt, 1)
			harness.Equal(t, "it counts a snooze", got[0].Snoozes == 1, got[0].Seq == d.Seq)
			worker.Ack(got...)
		}
		worker.WantEmpty()
		harness.Equal(t, "dead letters", a.Queue("jobs").Dead, 0)
	})
}

func TestWhatWasSpentStaysSpentThroughRestarts(t *testing.T) {
	harness.Slow(t)
	for name, c := range map[string]struct {
		queue, because string
		starts         int
		newcomers      bool // the limit is a tenant's
	}{
		"queue":          {"limits: {rate: 1/h}", api.HeldByRate, 1, false},
		"tenant":         {"plans: {default: {rate: 10/h}}", api.HeldByRate, 1, true},
		"corrected cost": {"plans: {default: {cost_rate: 1000/d}}", api.HeldByCostRate, 2, true},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			p, a := harness.StartTwoAgents(t, c.queue)
			a.Batch("jobs", harness.BatchJobs(5, "m", harness.BatchJob{Key: "acme"})...)
			for range c.starts {
				d := a.App("jobs").Hold(1)[0]
				harness.Equal(t, "the ack", a.SettleOne(d, api.Settlement{Result: api.Ack, Cost: new(int64(700))}), api.StatusOK)
			}
			for how, end := range map[string]func(*harness.Agent){"stop": (*harness.Agent).Stop, "kill": (*harness.Agent).Kill} {
				end(p.At(0))
				end(p.At(1))
				p.Restart(0)
				p.Restart(1)
				a = p.At(p.Leader() + 1)
				awaitHeldBack(a, c.because)
				a.App("jobs").WantEmpty()
				if c.newcomers {
					a.Publish("jobs", "first", api.HeaderKey, how)
					harness.Equal(t, "who starts", a.App("jobs").Take(1, 1)[0].Key, how)
				}
			}
		})
	}
}

func TestCostAndTimeoutReachTheAppOnEveryPath(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "queues: [{name: jobs}, {name: cron, schedules: [{name: s, every: 1s, cost: 1200, timeout: 1h}]}]\n"})
		arrives := func(path, capsule string, result api.Result) {
			t.Helper()
			d := a.App(capsule).Hold(1)[0]
			if d.Cost != 1200 || d.MaxAttempts != 5 || time.Until(d.TimeoutAt).Round(10*time.Minute) != time.Hour {
				t.Errorf("%s: %+v", path, d)
			}
			harness.Equal(t, path, a.SettleOne(d, api.Settlement{Result: result}), api.StatusOK)
		}
		a.MustRun("publish", "jobs", "--cost", "1200", "--timeout", "1h", "x")
		arrives("flags", "jobs", api.Reject)
		a.MustRun("dead", "retry", "jobs", "--all")
		arrives("dead retry", "jobs", api.Ack)
		a.BatchText("jobs", []byte(`{"data":"x","cost":1200,"timeout":"1h","delay":"100ms"}`))
		arrives("a delayed batch line", "jobs", api.Ack)
		plain := server.Publisher()
		plain("fl.q.jobs.d._", "x", api.HeaderCost, "1200", api.HeaderTimeout, "1h")
		arrives("plain NATS", "jobs", api.Ack)
		arrives("a schedule", "cron", api.Ack)

		plain("fl.q.jobs.d._", "x", api.HeaderCost, "much")
		harness.Equal(t, "an unusable cost", a.App("jobs").Take(1, 1)[0].Cost, 1)
		for header, value := range map[string]string{api.HeaderCost: "-1", api.HeaderTimeout: "0s"} {
			if _, refused := a.TryPublish("jobs", "x", header, value); refused == nil || refused.Code != api.CodeBadRequest {
				t.Errorf("%s: %s was answered %v", header, value, refused)
			}
		}
		awaitLog(a, "unusable cost")
	})
}
