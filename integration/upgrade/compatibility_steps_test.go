//go:build long

package upgrade

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// stepsFile is for the releases that know steps, tombstones and cost_burst.
const stepsFile = `
queues:
  - {name: q, steps: true, history: 1h}
  - {name: jobs, fair_share: true, limits: {max_schedules_per_key: 5}}
  - {name: budgeted, limits: {cost_rate: 1000/h, cost_burst: 10}}
`

// Between the two releases, the server rebuilds the index of the schedules, as it does after a crash.
var stepsTombstonesAndBudgets = storeCase{
	name: "steps", writers: releasesSince(harness.WithSteps),
	leave: func(s *stage) {
		a := s.start(stepsFile)
		if s.commit == "" || slices.Contains(releasesSince(harness.WithStepLogs), s.commit) {
			leaveStepLog(s, a)
		}
		leaveSteps(s, a)
		leaveTombstone(a)
		leaveDebt(a)
		a.Stop()
		s.server.Restart(func() {
			harness.Equal(s.t, "removing the index", os.Remove(filepath.Join(s.server.Dir, "jetstream/$G/streams/FL_SCHEDULES_jobs/msgs/index.db")), nil)
		})
	},
	find: func(s *stage) {
		harness.Equal(s.t, "the schedules in NATS, including the deleted one", s.server.StoredIn("FL_SCHEDULES_jobs"), 2)
		a := s.start(stepsFile)
		if s.StepLog != nil {
			harness.Equal(s.t, "the log of steps", asJSON(s.t, awaitStepLog(a, s.Numbers["logged"])), asJSON(s.t, s.StepLog))
		}
		findSteps(s, a)
		findTombstone(a, s.server)
		findDebt(a)
	},
}

func TestStepsTombstonesAndBudgetsSurviveAChangeOfRelease(t *testing.T) {
	stepsTombstonesAndBudgets.changeRelease(t)
}

func asJSON(t *testing.T, v any) string {
	text, err := json.Marshal(v)
	harness.Equal(t, "encoding", err, nil)
	return string(text)
}

// leaveSteps leaves a dead letter and two sleeping jobs, all with steps.
func leaveSteps(s *stage, a *harness.Agent) {
	t := a.T
	leave := func(id, value string, settlement api.Settlement) uint64 {
		a.Submit(id)
		d := a.App("q").Hold(1)[0]
		a.Step(d, "draft", value)
		harness.Equal(t, "the settlement", a.SettleOne(d, settlement), api.StatusOK)
		return d.Seq
	}
	s.Numbers["dead"] = leave("dead", "1", api.Settlement{Result: api.Reject})
	a.AwaitDead("q", 1)
	// The oldest of these stores has sleeps only in this form.
	s.Numbers["asleep"] = leave("asleep", "2", api.Settlement{Result: api.Snooze, Delay: "1h", Cost: new(int64)})
	s.Due = time.Now().Add(2 * time.Second)
	leave("wakes", "3", api.Settlement{Result: api.Snooze, Delay: "2s", Cost: new(int64)})
}

func findSteps(s *stage, a *harness.Agent) {
	t := a.T
	resume := func(value string) {
		d := a.App("q").Hold(1)[0]
		harness.Equal(t, "the sleep was cut short", time.Now().Before(s.Due), false)
		harness.Equal(t, "the attempt", d.Attempt, 1)
		_, stored, _ := a.TryStep(d, "draft", "0")
		harness.Equal(t, "the value that wins", stored, value)
		a.Step(d, "edit", "4")
		harness.Equal(t, "the steps", a.Steps(d), "draft="+value+" edit=4")
		harness.Equal(t, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	}
	resume("3")
	a.MustRun("dead", "retry", "q", fmt.Sprint(s.Numbers["dead"]))
	resume("1")
	a.App("q").WantEmpty()
	job := a.JobBySeq(s.Numbers["asleep"])
	harness.Equal(t, "the state of the sleeping job", job.State, "retrying")
	harness.Equal(t, "the steps of the sleeping job", len(job.Steps), 1)
}

// leaveStepLog leaves a job that is done, with two steps more than its log can list.
func leaveStepLog(s *stage, a *harness.Agent) {
	a.Submit("logged")
	d := a.App("q").Hold(1)[0]
	for i := range api.MaxLoggedSteps + 2 {
		a.Step(d, fmt.Sprint("step", i), "1")
	}
	harness.Equal(a.T, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	s.Numbers["logged"], s.StepLog = d.Seq, awaitStepLog(a, d.Seq)
	harness.Equal(a.T, "the listed and the earlier steps", fmt.Sprint(len(s.StepLog.Steps), s.StepLog.Earlier), fmt.Sprint(api.MaxLoggedSteps, 2))
}

func awaitStepLog(a *harness.Agent, seq uint64) *api.StepLog {
	var job api.Job
	harness.Eventually(a.T, "the job has a log of its steps", harness.Timeout, func() bool {
		return a.AdminCall("GET", fmt.Sprint("/v1/queues/q/jobs/", seq), "", &job) == nil && job.StepLog != nil
	})
	return job.StepLog
}

// leaveTombstone leaves a deleted schedule, whose earlier version returns when the server rebuilds its index.
func leaveTombstone(a *harness.Agent) {
	for i, name := range []string{"kept", "deleted", "deleted"} {
		a.SetSchedule("acme", name, fmt.Sprint(i), api.HeaderEvery, "8760h")
	}
	a.DeleteSchedule("acme", "deleted")
}

func findTombstone(a *harness.Agent, server *harness.NATSServer) {
	server.AwaitStored("FL_SCHEDULES_jobs", 1)
	harness.Equal(a.T, "the schedules", a.ListSchedules("max=100"), "acme/kept")
}

// leaveDebt leaves a job that waits only because of cost_burst: without that setting, half of the budget would be left.
func leaveDebt(a *harness.Agent) {
	a.Publish("budgeted", "overdraws", api.HeaderCost, "500")
	harness.Equal(a.T, "ack", a.SettleOne(a.App("budgeted").Hold(1)[0], api.Settlement{Result: api.Ack}), api.StatusOK)
	a.Publish("budgeted", "waits")
}

func findDebt(a *harness.Agent) {
	harness.Eventually(a.T, "the next leader has the job", harness.Timeout, func() bool {
		q := a.Queue("budgeted")
		return q.Leader == "reader" && q.Waiting == 1
	})
	a.App("budgeted").WantEmpty()
}

func TestStepsAndSleepsWithClientsAndAgentsOfDifferentReleases(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	today, err := filepath.Abs("../..")
	harness.Equal(t, "finding the source", err, nil)
	const commit = harness.PreviousRelease
	for _, language := range []string{"go", "python", "node", "ruby"} {
		t.Run(language, func(t *testing.T) {
			harness.Parallel(t)
			released, current := stepWorker(t, harness.ReleaseTree(t, commit), language), stepWorker(t, today, language)
			t.Run("released client", func(t *testing.T) { handOverSteps(t, harness.Fairlead, released, current) })
			t.Run("released agent", func(t *testing.T) { handOverSteps(t, harness.ReleasedAgent(t, commit), current, released) })
		})
	}
}

// A workerStarter starts a worker with the given name at an agent.
type workerStarter func(a *harness.Agent, name string) *harness.Process

// stepWorker prepares the worker in testdata/steps, with the client of a source tree.
func stepWorker(t *testing.T, tree, language string) workerStarter {
	source, err := filepath.Abs("testdata/steps")
	harness.Equal(t, "finding the workers", err, nil)
	command := map[string][]string{
		"go":     {filepath.Join(harness.TempDir(t), "worker")},
		"python": {"python3", "-B", source + "/worker.py"},
		"node":   {"node", source + "/worker.mjs"},
		"ruby":   {"ruby", "-I", tree + "/clients/ruby/lib", source + "/worker.rb"},
	}[language]
	if language == "go" {
		if out, err := exec.Command("go", "build", "-C", tree, "-o", command[0], source+"/main.go").CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	} else if _, err := exec.LookPath(command[0]); err != nil {
		harness.SkipUnlessCI(t, err.Error())
	}
	return func(a *harness.Agent, name string) *harness.Process {
		cmd := exec.Command(command[0], slices.Concat(command[1:], []string{name, tree + "/clients/node"})...)
		return harness.Start(a.T, name+" worker", cmd, append(a.Env(), "PYTHONPATH="+tree+"/clients/python")...)
	}
}

// handOverSteps lets one client run a job's steps and its sleep, and expects another to finish the job from what is stored.
func handOverSteps(t *testing.T, agent string, first, second workerStarter) {
	const file = "queues: [{name: q, steps: true, history: 1h, retry: {max_attempts: 1}}]\n" // a sleep uses no attempt
	a := harness.StartAgent(t, harness.Settings{YAML: file, Binary: agent})
	seq := a.Submit("report").Seq
	worker := first(a, "first")
	harness.WantText(t, a.AwaitDead("q", 1)[0].LastError, "left for the next worker")
	worker.Signal(harness.SIGTERM)
	worker.Wait(harness.Timeout)
	harness.Equal(t, "the steps that ran", worker.Stdout.String(), "draft\nedit\n")
	if steps := a.JobBySeq(seq).Steps; len(steps) != 3 || steps[2].At.Sub(steps[0].At) < 900*time.Millisecond {
		t.Errorf("the job has not slept between its steps: %+v", steps)
	}

	worker = second(a, "second")
	a.MustRun("dead", "retry", "q", fmt.Sprint(seq))
	harness.Eventually(t, "the job ends with the first worker's values", harness.Timeout, func() bool {
		return slices.ContainsFunc(a.ListJobs("id=report"), func(job api.Job) bool { return string(job.Output) == `"first first"` })
	})
	harness.Equal(t, "the steps that ran again", worker.Stdout.String(), "")
}
