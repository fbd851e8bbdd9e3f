//go:build long

package upgrade

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A pendingJobs leaves delayed and replaced jobs in a queue for another release to find, and knows which must run.
type pendingJobs struct {
	t         *testing.T
	want, got []string
	handles   map[string]string // of the jobs to cancel by handle
	newest    string            // of the versions that wait behind a pause
	kept      int               // jobs that stay delayed
}

// pendingFile keeps ids for longer than any test takes.
var pendingFile = strings.Replace(everyRelease, "name: jobs,", "name: jobs, dedup_window: 1h,", 1)

func newPendingJobs(t *testing.T, a *harness.Agent) *pendingJobs {
	a.MustRun("pause", "jobs", "--key", "paused")
	return &pendingJobs{t: t, handles: map[string]string{}}
}

func publishDelayed(a *harness.Agent, payload, id string, delay time.Duration, headers ...string) api.Published {
	a.T.Helper()
	return a.Publish("jobs", payload, append(headers, api.HeaderKey, "acme", api.HeaderID, id, api.HeaderDelay, delay.String())...)
}

// leave publishes jobs whose ids begin with a name. Some fall due before, during and after the next change of leader.
func (p *pendingJobs) leave(a *harness.Agent, name string) {
	for _, id := range []string{"-replaced", "-replaced", "-kept"} {
		publishDelayed(a, name+id+" too early", name+id, time.Hour, api.HeaderReplace, "true")
	}
	publishDelayed(a, name+"-duplicate too early", name+"-duplicate", time.Hour)
	p.kept += 2
	publishDelayed(a, name+" was cancelled by id", name+"-cancelled", time.Hour)
	p.handles[name] = publishDelayed(a, name+" was cancelled by handle", name+"-handle", time.Hour).Delayed

	p.newest = name + " is the newest"
	a.Publish("jobs", p.newest, api.HeaderKey, "paused", api.HeaderID, "document", api.HeaderReplace, "true")

	publishDelayed(a, name+" was replaced by its own publisher", name+"-soon", time.Hour, api.HeaderReplace, "true")
	publishDelayed(a, name+"-soon", name+"-soon", 2*time.Second, api.HeaderReplace, "true")
	p.want = append(p.want, name+"-soon")
	for i := range 20 {
		id := fmt.Sprint(name, "-", i)
		publishDelayed(a, id, id, time.Duration(1+i*i)*10*time.Millisecond, api.HeaderPriority, fmt.Sprint(i%3))
		p.want = append(p.want, id)
	}
}

// change replaces, repeats and cancels what was left under a name.
func (p *pendingJobs) change(a *harness.Agent, name string) {
	publishDelayed(a, name+"-replaced", name+"-replaced", 300*time.Millisecond, api.HeaderReplace, "true")
	p.want = append(p.want, name+"-replaced")
	harness.Equal(p.t, name+": its id is a duplicate", publishDelayed(a, name+" again", name+"-duplicate", time.Second).Duplicate, true)
	operator := a.AdminClient()
	cancelled, err := operator.Cancel(p.t.Context(), "jobs", api.CancelRequest{ID: name + "-cancelled", Key: new("acme")})
	if err != nil || cancelled.Waiting != 1 {
		p.t.Errorf("%s: cancelling by id: %+v, %v", name, cancelled, err)
	}
	if err := operator.CancelDelayed(p.t.Context(), "jobs", p.handles[name]); err != nil {
		p.t.Errorf("%s: cancelling by handle: %v", name, err)
	}
}

// work finishes the jobs that are ready.
func (p *pendingJobs) work(a *harness.Agent) {
	got, err := a.App("main").TryPull(100, 100*time.Millisecond)
	if err != nil {
		p.t.Logf("a pull: %v", err)
	}
	for _, d := range got {
		p.got = append(p.got, string(d.Payload()))
		harness.Equal(p.t, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	}
}

// finish expects each job once, and none that was replaced or cancelled.
func (p *pendingJobs) finish(a *harness.Agent) {
	a.MustRun("resume", "jobs", "--key", "paused")
	p.want = append(p.want, p.newest)
	defer func() {
		for _, job := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.want, p.got)))) {
			others := func(all []string) []string {
				return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return s != job })
			}
			harness.Equal(p.t, fmt.Sprintf("runs of %q", job), len(others(p.got)), len(others(p.want)))
		}
	}()
	harness.Eventually(p.t, "the jobs have run, and only those for later are left", harness.Timeout, func() bool {
		p.work(a)
		q := a.Queue("jobs")
		return len(p.got) >= len(p.want) && q.Waiting+q.InFlight == 0 && int(q.Delayed) == p.kept
	})
}

func TestDelayedAndReplacedJobsSurviveAChangeOfRelease(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, commit := range harness.JournalReleases {
		for _, way := range []string{"upgrade from ", "rollback to "} {
			t.Run(way+commit, func(t *testing.T) {
				harness.Parallel(t)
				writer, reader := harness.ReleasedAgent(t, commit), harness.Fairlead
				if way == "rollback to " {
					writer, reader = reader, writer
				}
				server := harness.StartNATS(t)
				a := harness.StartAgent(t, harness.Settings{ID: "writer", NATS: server.URL, YAML: pendingFile, Binary: writer})
				jobs := newPendingJobs(t, a)
				jobs.leave(a, "first")
				jobs.leave(a, "second")
				a.Stop()
				a = harness.StartAgent(t, harness.Settings{ID: "reader", NATS: server.URL, YAML: pendingFile, Binary: reader})
				jobs.work(a)
				jobs.change(a, "first")
				jobs.change(a, "second")
				jobs.finish(a)
			})
		}
	}
}

// Each step replaces the older of two agents. Both publish, and the next pair changes what they left.
func TestARollingUpgradeAndRollbackKeepDelayedAndReplacedJobs(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, commit := range harness.Rolled(harness.JournalReleases) {
		t.Run(commit, func(t *testing.T) { harness.Parallel(t); rollWithPendingJobs(t, commit, (*harness.Agent).Stop) })
	}
	t.Run(harness.WithJobTable+" with crashes", func(t *testing.T) {
		harness.Parallel(t)
		rollWithPendingJobs(t, harness.WithJobTable, (*harness.Agent).Kill)
	})
}

// rollWithPendingJobs ends the agents of the upgrade with end. A rollback needs clean stops.
func rollWithPendingJobs(t *testing.T, commit string, end func(*harness.Agent)) {
	server, released := harness.StartNATS(t), harness.ReleasedAgent(t, commit)
	leader := harness.StartAgent(t, harness.Settings{ID: "first", NATS: server.URL, YAML: pendingFile, Binary: released})
	leader.App("main").WantEmpty()
	jobs := newPendingJobs(t, leader)
	leave := func(step int, joined *harness.Agent) {
		jobs.leave(leader, fmt.Sprint("leader", step))
		jobs.leave(joined, fmt.Sprint("member", step))
	}
	change := func(step int, joined *harness.Agent) {
		jobs.change(joined, fmt.Sprint("leader", step))
		jobs.change(leader, fmt.Sprint("member", step))
	}
	leave(0, leader)
	steps := []string{harness.Fairlead, harness.Fairlead, released, released}
	for step, binary := range steps {
		id := fmt.Sprint("step", step)
		joined := harness.StartAgent(t, harness.Settings{ID: id, NATS: server.URL, YAML: pendingFile, Binary: binary})
		change(step, joined)
		jobs.work(joined)
		leave(step+1, joined)
		if binary == harness.Fairlead {
			end(leader)
		} else {
			leader.Stop()
		}
		leader = joined
		harness.Eventually(t, id+" leads", harness.Timeout, func() bool { return harness.CountTerms(leader) > 0 })
		jobs.work(leader)
	}
	change(len(steps), leader)
	jobs.finish(leader)
}

// The oldest release with a journal has neither snoozes nor a history.
func TestSnoozesAndHistorySurviveAChangeOfRelease(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	file := strings.Replace(everyRelease, "name: jobs,", "name: jobs, history: 1h,", 1)
	server, released := harness.StartNATS(t), harness.ReleasedAgent(t, harness.WithJobTable)
	a := harness.StartAgent(t, harness.Settings{ID: "first", NATS: server.URL, YAML: file, Binary: released})
	for step, binary := range []string{harness.Fairlead, released} {
		id := func(what string) string { return fmt.Sprint(what, step) }
		settle := func(what string, s api.Settlement) {
			a.Publish("jobs", what, api.HeaderID, id(what), api.HeaderKey, id(what))
			harness.Equal(t, what, a.SettleOne(a.App("main").Hold(1)[0], s), api.StatusOK)
		}
		settle("done", api.Settlement{Result: api.Ack, Output: "17"})
		settle("snoozed", api.Settlement{Result: api.Snooze, Delay: "1h"})
		settle("throttled", api.Settlement{Result: api.Snooze, Delay: "1h", Scope: api.ScopeKey})
		a.Publish("jobs", "held back", api.HeaderID, id("held"), api.HeaderKey, id("throttled"))
		a.Publish("jobs", "cancelled", api.HeaderID, id("cancelled"))
		a.MustRun("cancel", "jobs", "--id", id("cancelled"))

		next := harness.StartAgent(t, harness.Settings{ID: id("step"), NATS: server.URL, YAML: file, Binary: binary})
		next.App("main").WantEmpty()
		a.Stop()
		a = next
		harness.Eventually(t, "the other release leads", harness.Timeout, func() bool { return harness.CountTerms(a) > 0 })
		a.App("main").WantEmpty()
		for what, want := range map[string]string{"done": "done17", "snoozed": "retrying", "throttled": "retrying", "held": "waiting", "cancelled": "cancelled"} {
			var found api.JobList
			a.Get("/v1/queues/jobs/jobs?id="+id(what), &found)
			if len(found.Jobs) != 1 {
				t.Fatalf("%s: %+v", id(what), found.Jobs)
			}
			harness.Equal(t, id(what), string(found.Jobs[0].State)+string(found.Jobs[0].Output), want)
		}
	}
}
