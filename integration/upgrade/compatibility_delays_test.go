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
	Want    []string
	Handles map[string]string // of the jobs to cancel by handle
	Newest  string            // of the versions that wait behind a pause
	Kept    int               // jobs that stay delayed

	got []string
}

// pendingFile keeps ids for longer than any test takes.
var pendingFile = strings.Replace(everyRelease, "name: jobs,", "name: jobs, dedup_window: 1h,", 1)

// newPendingJobs needs a queue in which the tenant "paused" is paused.
func newPendingJobs() *pendingJobs { return &pendingJobs{Handles: map[string]string{}} }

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
	p.Kept += 2
	publishDelayed(a, name+" was cancelled by id", name+"-cancelled", time.Hour)
	p.Handles[name] = publishDelayed(a, name+" was cancelled by handle", name+"-handle", time.Hour).Delayed

	p.Newest = name + " is the newest"
	a.Publish("jobs", p.Newest, api.HeaderKey, "paused", api.HeaderID, "document", api.HeaderReplace, "true")

	publishDelayed(a, name+" was replaced by its own publisher", name+"-soon", time.Hour, api.HeaderReplace, "true")
	publishDelayed(a, name+"-soon", name+"-soon", 2*time.Second, api.HeaderReplace, "true")
	p.Want = append(p.Want, name+"-soon")
	for i := range 20 {
		id := fmt.Sprint(name, "-", i)
		publishDelayed(a, id, id, time.Duration(1+i*i)*10*time.Millisecond, api.HeaderPriority, fmt.Sprint(i%3))
		p.Want = append(p.Want, id)
	}
}

// change replaces, repeats and cancels what was left under a name.
func (p *pendingJobs) change(a *harness.Agent, name string) {
	publishDelayed(a, name+"-replaced", name+"-replaced", 300*time.Millisecond, api.HeaderReplace, "true")
	p.Want = append(p.Want, name+"-replaced")
	harness.Equal(a.T, name+": its id is a duplicate", publishDelayed(a, name+" again", name+"-duplicate", time.Second).Duplicate, true)
	operator := a.AdminClient()
	cancelled, err := operator.Cancel(a.T.Context(), "jobs", api.CancelRequest{ID: name + "-cancelled", Key: new("acme")})
	if err != nil || cancelled.Waiting != 1 {
		a.T.Errorf("%s: cancelling by id: %+v, %v", name, cancelled, err)
	}
	if err := operator.CancelDelayed(a.T.Context(), "jobs", p.Handles[name]); err != nil {
		a.T.Errorf("%s: cancelling by handle: %v", name, err)
	}
}

// work finishes the jobs that are ready.
func (p *pendingJobs) work(a *harness.Agent) {
	got, err := a.App("main").TryPull(100, 100*time.Millisecond)
	if err != nil {
		a.T.Logf("a pull: %v", err)
	}
	for _, d := range got {
		p.got = append(p.got, string(d.Payload()))
		harness.Equal(a.T, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	}
}

// finish expects each job once, and none that was replaced or cancelled.
func (p *pendingJobs) finish(a *harness.Agent) {
	a.MustRun("resume", "jobs", "--key", "paused")
	p.Want = append(p.Want, p.Newest)
	defer func() {
		for _, job := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Want, p.got)))) {
			others := func(all []string) []string {
				return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return s != job })
			}
			harness.Equal(a.T, fmt.Sprintf("runs of %q", job), len(others(p.got)), len(others(p.Want)))
		}
	}()
	harness.Eventually(a.T, "the jobs have run, and only those for later are left", harness.Timeout, func() bool {
		p.work(a)
		q := a.Queue("jobs")
		return len(p.got) >= len(p.Want) && q.Waiting+q.InFlight == 0 && int(q.Delayed) == p.Kept
	})
}

var delayedAndReplacedJobs = storeCase{
	name: "delays", writers: harness.JournalReleases,
	leave: func(s *stage) {
		a := s.start(pendingFile)
		s.operate(a, "pause", "jobs", "--key", "paused")
		s.Pending = newPendingJobs()
		s.Pending.leave(a, "first")
		s.Pending.leave(a, "second")
		a.Stop()
	},
	find: func(s *stage) {
		a := s.start(pendingFile)
		s.Pending.work(a)
		s.Pending.change(a, "first")
		s.Pending.change(a, "second")
		s.Pending.finish(a)
	},
}

func TestDelayedAndReplacedJobsSurviveAChangeOfRelease(t *testing.T) {
	delayedAndReplacedJobs.changeRelease(t)
}

// Each step replaces the older of two agents. Both publish, and the next pair changes what they left.
func TestARollingUpgradeAndRollbackKeepDelayedAndReplacedJobs(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	t.Run("with stops", func(t *testing.T) { rollWithPendingJobs(t, (*harness.Agent).Stop) })
	t.Run("with crashes", func(t *testing.T) { rollWithPendingJobs(t, (*harness.Agent).Kill) })
}

// rollWithPendingJobs ends the agents of the upgrade with end. A rollback needs clean stops.
func rollWithPendingJobs(t *testing.T, end func(*harness.Agent)) {
	harness.Parallel(t)
	server, released := harness.StartNATS(t), harness.ReleasedAgent(t, harness.PreviousRelease)
	leader := harness.StartAgent(t, harness.Settings{ID: "first", NATS: server.URL, YAML: pendingFile, Binary: released})
	leader.App("main").WantEmpty()
	leader.MustRun("pause", "jobs", "--key", "paused")
	jobs := newPendingJobs()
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

var historyFile = strings.Replace(everyRelease, "name: jobs,", "name: jobs, history: 1h,", 1)

// The oldest release with a journal has neither snoozes nor a history.
var snoozesAndHistory = storeCase{
	name: "history", writers: releasesSince(harness.WithJobTable, harness.WithRestoredEnds, harness.WithBareAcks),
	leave: func(s *stage) {
		a := s.start(historyFile)
		settle := func(id string, settlement api.Settlement) {
			a.Publish("jobs", id, api.HeaderID, id, api.HeaderKey, id)
			harness.Equal(s.t, id, a.SettleOne(a.App("main").Hold(1)[0], settlement), api.StatusOK)
		}
		settle("done", api.Settlement{Result: api.Ack, Output: "17"})
		settle("bare", api.Settlement{Result: api.Ack})
		settle("snoozed", api.Settlement{Result: api.Snooze, Delay: "1h"})
		settle("throttled", api.Settlement{Result: api.Snooze, Delay: "1h", Scope: api.ScopeKey})
		a.Publish("jobs", "held back", api.HeaderID, "held", api.HeaderKey, "throttled")
		a.Publish("jobs", "cancelled", api.HeaderID, "cancelled")
		s.operate(a, "cancel", "jobs", "--id", "cancelled")
		a.Stop()
	},
	find: func(s *stage) {
		a := s.start(historyFile)
		awaitLeader(a, "jobs", s.id)
		a.App("main").WantEmpty()
		for id, want := range map[string]string{"done": "done17", "bare": "done", "snoozed": "retrying", "throttled": "retrying", "held": "waiting", "cancelled": "cancelled"} {
			var found api.JobList
			a.Get("/v1/queues/jobs/jobs?id="+id, &found)
			if len(found.Jobs) != 1 {
				s.t.Fatalf("%s: %+v", id, found.Jobs)
			}
			harness.Equal(s.t, id, string(found.Jobs[0].State)+string(found.Jobs[0].Output), want)
		}
	},
}

func TestSnoozesAndHistorySurviveAChangeOfRelease(t *testing.T) { snoozesAndHistory.changeRelease(t) }
