//go:build long

package behaviour

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// emptying is what a worker with UntilEmpty has done.
type emptying struct {
	jobs map[string]int // by tenant
	took time.Duration
	log  string
}

// empty runs such a worker, and fails the test unless it ends by itself.
func empty(t *testing.T, a *harness.Agent, capsule string) emptying {
	t.Helper()
	c, began, jobs := harness.ClientOf(a.Socket), time.Now(), map[string]int{}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	var log strings.Builder
	count := func(_ context.Context, m *client.Message) error { jobs[m.Key]++; return nil }
	if err := c.Work(ctx, capsule, 1, count, client.UntilEmpty(), client.Logger(slog.New(slog.NewTextHandler(&log, nil)))); err != nil || ctx.Err() != nil {
		t.Fatalf("the worker has not ended by itself: %v, after the jobs %v", err, jobs)
	}
	return emptying{jobs, time.Since(began), log.String()}
}

func (e emptying) wantTime(t *testing.T, least, most time.Duration) {
	t.Helper()
	if e.took < least || e.took > most {
		t.Errorf("the worker took %s, want %s to %s", e.took, least, most)
	}
}

func TestAWorkerThatExitsWhenEmptyLeavesOnlyDistantPlans(t *testing.T) {
	for name, row := range map[string]struct {
		queue string
		jobs  int // how many of acme's three jobs run
		took  time.Duration
	}{
		"a daily budget":          {"plans: {small: {cost_rate: 10/d}}", 1, 0},
		"with fair sharing":       {"fair_share: true, plans: {small: {cost_rate: 10/d}}", 1, 0},
		"a start in two minutes":  {"plans: {small: {rate: 30/h}}", 1, 0},
		"beside the queue's rate": {"limits: {rate: 30/h}, plans: {small: {rate: 1/d}}", 1, 4 * time.Minute},
		"a start in 90 s":         {"plans: {small: {rate: 40/h}}", 3, 3 * time.Minute},
		"a start each minute":     {"plans: {small: {rate: 1/m}}", 3, 2 * time.Minute},
		"only the queue's rate":   {"limits: {rate: 30/h}, plans: {small: {}}", 3, 8 * time.Minute},
		"only the queue's budget": {"limits: {cost_rate: 3000/h, cost_burst: 1}, plans: {small: {}}", 3, 4 * time.Minute},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			a := startLoneAgent(t, row.queue)
			for range 2 {
				a.Publish("q", "", api.HeaderKey, "globex")
			}
			for range 3 {
				a.Publish("q", "", api.HeaderKey, "acme", api.HeaderPlan, "small", api.HeaderCost, "100")
			}
			got := empty(t, a, "q")
			harness.Equal(t, "the jobs", fmt.Sprint(got.jobs), fmt.Sprint(map[string]int{"acme": row.jobs, "globex": 2}))
			got.wantTime(t, row.took-3*time.Second, row.took*102/100+5*time.Second)
			if row.jobs == 3 {
				harness.Equal(t, "the log", got.log, "")
				return
			}
			harness.Equal(t, "the lines of the log", strings.Count(got.log, "\n"), 1)
			harness.WantText(t, got.log, "its plan", "queue=q key=acme waiting=2 next_start=")
		})
	}
}

// The leader counts a job of a paused kind for that kind, and also for its tenant.
func TestAWorkerThatExitsWhenEmptyCountsALeftJobOnce(t *testing.T) {
	for name, row := range map[string]struct {
		pausedTenant bool   // acme is paused, instead of being beyond its budget
		owner        string // the tenant with the jobs of the paused kind
		due          int    // the other jobs of globex
	}{
		"beyond its budget":         {false, "acme", 3},
		"paused":                    {true, "acme", 3},
		"nothing else":              {false, "acme", 0},
		"another tenant's kind":     {false, "globex", 3},
		"only that kind is waiting": {false, "globex", 0},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			a := startLoneAgent(t, "fair_share: true, limits: {rate: 1/m}, plans: {small: {cost_rate: 10/d}}")
			admin := func(path string) {
				harness.Equal(t, "the error of "+path, a.AdminCall("POST", "/v1/queues/q"+path, "", new(api.Paused)), nil)
			}
			admin("/kinds/report/pause")
			for range 5 {
				a.Publish("q", "", api.HeaderKey, row.owner, api.HeaderKind, "report")
			}
			harness.Equal(t, "the jobs that start while the leader finds the kind", len(empty(t, a, "q").jobs), 0)
			cost := map[bool]string{false: "100", true: "1"}[row.pausedTenant]
			for range 6 {
				a.Publish("q", "", api.HeaderKey, "acme", api.HeaderPlan, "small", api.HeaderCost, cost)
			}
			a.RunNext(api.Settlement{Result: api.Ack}) // uses up the rate, and the budget
			if row.pausedTenant {
				admin("/keys/acme/pause")
			}
			for range row.due {
				a.Publish("q", "", api.HeaderKey, "globex")
			}
			got := empty(t, a, "q")
			harness.Equal(t, "the jobs of acme and globex", fmt.Sprint(got.jobs["acme"], got.jobs["globex"]), fmt.Sprint(0, row.due))
			turns := time.Duration(row.due) * time.Minute
			got.wantTime(t, turns-3*time.Second, turns*102/100+5*time.Second)
		})
	}
}

// A queue's status lists the tenants with the most jobs held back, so these hide the one that is worth the wait.
func TestAWorkerThatExitsWhenEmptyFindsANearPlanAmongDistantOnes(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := startLoneAgent(t, "plans: {default: {rate: 1/d}, large: {rate: 1/m}}")
		for i := range 120 {
			a.Batch("q", harness.BatchJobs(5, "job", harness.BatchJob{Key: fmt.Sprint("small-", i)})...)
		}
		for range 3 {
			a.Publish("q", "", api.HeaderKey, "acme", api.HeaderPlan, "large")
		}
		got := empty(t, a, "q")
		harness.Equal(t, "the jobs of acme", got.jobs["acme"], 3)
		harness.Equal(t, "the tenants", len(got.jobs), 121)
		got.wantTime(t, 2*time.Minute, 2*time.Minute+95*time.Second)
	})
}

func TestAWorkerThatExitsWhenEmptyRunsOverdueSchedules(t *testing.T) {
	const configured = ", schedules: [{name: report, key: acme, cron: \"0 * * * *\"}]"
	for name, row := range map[string]struct {
		queue string
		set   int // the number of schedules that are set through the API
		off   time.Duration
		jobs  int
		most  time.Duration
	}{
		"configured":         {configured, 0, 3 * time.Hour, 1, 2 * time.Second},
		"set":                {"", 1, 3 * time.Hour, 1, 2 * time.Second},
		"many":               {"", 250, 3 * time.Hour, 250, 3 * time.Second},
		"none":               {"", 0, 3 * time.Hour, 0, 20 * time.Millisecond},
		"configured, future": {configured, 0, time.Minute, 0, 20 * time.Millisecond},
		"set, future":        {"", 250, time.Minute, 0, 20 * time.Millisecond},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(time.Hour + time.Minute)))
			settings := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: jobs, limits: {max_schedules_per_key: 1000}" + row.queue + "}]\n"}
			a := harness.StartAgent(t, settings)
			time.Sleep(time.Second) // the leader notes when a configured schedule begins
			for i := range row.set {
				a.SetSchedule("acme", fmt.Sprint("report-", i), "", api.HeaderCron, "0 * * * *")
			}
			a.Stop()
			time.Sleep(row.off)
			a = harness.StartAgent(t, settings)
			if row.jobs == 0 {
				a.App("jobs").Pull(1, 0) // the time of the election does not count
			}
			got := empty(t, a, "jobs")
			harness.Equal(t, "the jobs", got.jobs["acme"], row.jobs)
			got.wantTime(t, 0, row.most)
		})
	}
}
