package bench

import (
	"context"
	"errors"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client/clienttest"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/benchworker"
)

// appOptions is like quickOptions, for the App cases. Their workers run in this process.
func appOptions(t *testing.T, run string, change func(*clienttest.Agent)) Options {
	t.Helper()
	o := quickOptions(t, "", change)
	o.Cases, o.InitFile, o.Worker, o.Samples = Filter(AllAppCases(), regexp.MustCompile(run), true), initFile(t), benchworker.Run, 3
	return o
}

func initFile(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../command/starter.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestAppCasesChangeInitsQueueOnlyAsTheirNamesSay(t *testing.T) {
	o := Options{InitFile: initFile(t), Messages: 20_000}
	for _, c := range Filter(AllAppCases(), regexp.MustCompile(""), false) {
		path, err := o.writeConfig(c, agentSetup{url: "nats://127.0.0.1:1", prefix: newPrefix(), dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		cfg, _, err := config.Load(path)
		if err != nil {
			t.Fatalf("%s: %v", c.Name, err)
		}
		q := cfg.Queues[0]
		if !q.FairShare.Storage || q.Steps == nil || q.History.MaxAge != 24*time.Hour || q.History.MaxJobs != initHistoryJobs || q.Storage.HistoryBytes == 0 {
			t.Errorf("%s has the queue %+v", c.Name, q)
		}
		for part, has := range map[string]bool{"/replicas=3": q.Storage.Replicas == 3, "/limit": q.Plans[heldTenant].InFlight == 1, "/kept": q.KeptPayload() > 0} {
			if has != strings.Contains(c.Name, part) {
				t.Errorf("%s: %s is %t", c.Name, part, has)
			}
		}
	}
}

func TestAppCasesCountTheirJobs(t *testing.T) {
	got := oneRound(t, appOptions(t, "empty=1|empty=64(/output)?$|idle", nil))
	wantLines(t, got, "App/empty=1 10 ns/op msg/s idle-ns", "App/empty=64 200 ns/op msg/s idle-ns",
		"App/empty=64/output 200 ns/op msg/s of-empty=64 idle-ns", "App/idle 3 p50-ns p99-ns")
}

func TestNoAppFigureForAJobThatRanTwice(t *testing.T) {
	o := appOptions(t, "empty=1", func(a *clienttest.Agent) { a.Put(0, "", "3 0 ") })
	if err := Run(t.Context(), o); !errors.Is(err, ErrCount) {
		t.Errorf("got %v, want ErrCount", err)
	}
}

func TestAFailedWorkerEndsItsCase(t *testing.T) {
	o, failed := appOptions(t, "empty=1", nil), errors.New("it cannot start")
	o.Worker = func(context.Context, []string, io.Reader, io.Writer) error { return failed }
	if err := Run(t.Context(), o); !errors.Is(err, failed) {
		t.Errorf("got %v", err)
	}
}

func TestTheBaselinesWorkerRunsWithBothAgents(t *testing.T) {
	o := Options{Cases: AppCases[:1], Dir: t.TempDir(), InitFile: initFile(t), BaselineWorker: benchworker.Run}
	all, err := o.WithBaseline(func(Case, string) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	age := map[bool]string{false: "new", true: "old"}
	for _, c := range all {
		got = append(got, c.Name+": "+age[c.baseline]+" agent, "+age[c.oldClient]+" client")
	}
	wantLines(t, got, "App/varied/baseline: old agent, old client", "App/varied/old-client: new agent, old client", "App/varied: new agent, new client")
	if got := all[1].baselineName(); got != all[0].Name {
		t.Errorf("the old client is compared with %s", got)
	}
}

func TestIdleTimeAndRate(t *testing.T) {
	run := func(began, ended int64) jobRun { return jobRun{0, time.UnixMilli(began), time.UnixMilli(ended)} }
	// One slot waits for 3 ms and the other for 1 ms, although the jobs end in another order than they began.
	runs := []jobRun{run(0, 15), run(1, 6), run(9, 30), run(16, 20)}
	if got, ok := meanIdleTime([][]jobRun{runs, nil}, 2); got != 2*time.Millisecond || !ok {
		t.Errorf("a slot is idle for %v", got)
	}
	if _, ok := meanIdleTime([][]jobRun{runs}, 4); ok {
		t.Error("there is an idle time, although no slot ran two jobs")
	}
	if got := startRate(runs); got != 187.5 {
		t.Errorf("the rate is %v", got)
	}
}

func TestAProcessNameDoesNotShiftItsTimes(t *testing.T) {
	parent, used := parseStat([]byte("12 (a) b c) S 7 12 12 0 -1 4194304 80 0 0 0 30 4 500 600 20 0 1"))
	if parent != 7 || used != 340*time.Millisecond {
		t.Errorf("got the parent %d and %v", parent, used)
	}
}
