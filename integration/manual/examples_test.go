package manual

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// exampleWorkers are the workers that people copy, as they stand.
func exampleWorkers(t *testing.T) map[string]func() *exec.Cmd {
	t.Helper()
	root, err := filepath.Abs("../../examples/workers")
	if err != nil {
		t.Fatal(err)
	}
	built := filepath.Join(t.TempDir(), "worker")
	if err := testbinary.Build(root+"/go", built); err != nil {
		t.Fatal(err)
	}
	// Node looks for packages beside the program.
	node := t.TempDir()
	script, err := os.ReadFile(root + "/node/worker.mjs")
	if err == nil {
		err = errors.Join(os.WriteFile(node+"/worker.mjs", script, 0o600), os.Mkdir(node+"/node_modules", 0o700),
			os.Symlink(root+"/../../clients/node", node+"/node_modules/fairlead"))
	}
	if err != nil {
		t.Fatal(err)
	}
	return map[string]func() *exec.Cmd{
		"bash":   func() *exec.Cmd { return exec.Command("bash", root+"/bash/worker.sh", "default") },
		"python": func() *exec.Cmd { return exec.Command("python3", root+"/python/worker.py", "default") },
		"node":   func() *exec.Cmd { return exec.Command("node", node+"/worker.mjs", "default") },
		"go":     func() *exec.Cmd { return exec.Command(built, "default") },
	}
}

// Each worker handles a mixed backlog, some of them side by side, goes on when the agent is killed and started again, and drains.
func TestExampleWorkers(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	workers := exampleWorkers(t)
	for name, worker := range workers {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			cmd := worker()
			if _, err := exec.LookPath(cmd.Args[0]); err != nil {
				t.Skipf("no %s on this machine", cmd.Args[0])
			}
			s := harness.Settings{Dir: harness.TempDir(t), Probes: fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t)), YAML: strings.NewReplacer("main", "default").Replace(harness.FairLevels)}
			a := harness.StartAgent(t, s)
			a.Batch("jobs", harness.BatchJobs(5, "low", harness.BatchJob{Priority: "low", Key: "acme"})...)
			a.Batch("jobs", harness.BatchJobs(5, "high", harness.BatchJob{Priority: "high", Key: "acme"})...)
			p := harness.Start(t, name, cmd, append(a.Env(), "PYTHONPATH=../../clients/python")...)
			var want []string
			for _, level := range []string{"high", "low"} {
				for i := range 5 {
					want = append(want, fmt.Sprintf("jobs p%d acme: %s%d", map[string]int{"high": 0, "low": 2}[level], level, i))
				}
			}
			lines := func() []string { return strings.Split(strings.TrimSpace(p.Stdout.String()), "\n") }
			harness.Eventually(t, "ten messages are handled", harness.Timeout, func() bool { return len(lines()) >= 10 })
			if got := slices.Sorted(slices.Values(lines())); !slices.Equal(got, want) {
				t.Errorf("handled %q, want %q", got, want)
			}
			harness.Eventually(t, "all are settled", harness.Timeout, func() bool {
				q := a.Queue("jobs")
				return q.Waiting == 0 && q.InFlight == 0
			})
			// The status shows an ack before the journal has it. A kill in between would rightly bring its job back.
			a.AwaitMetrics(s.Probes, harness.Metrics{"fairlead_settled_total{queue=jobs,result=ack}": 10})

			a.Kill()
			a = harness.StartAgent(t, s)
			a.Publish("jobs", "after the restart", "Fairlead-Key", "acme")
			harness.Eventually(t, "the worker is back", harness.Timeout, func() bool { return slices.Contains(lines(), "jobs p1 acme: after the restart") })
			harness.Eventually(t, "it waits again", harness.Timeout, func() bool { return a.Capsule("default").Pulls == 1 && a.Queue("jobs").InFlight == 0 })
			p.Signal(syscall.SIGTERM)
			harness.Equal(t, "exit code after SIGTERM", p.Wait(harness.Timeout), 0)
			harness.Equal(t, "messages handled", len(lines()), 11)
		})
	}
}
