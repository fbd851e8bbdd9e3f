//go:build long

package behaviour

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// What work holds when it is killed goes to others at once.
func TestAKilledWorkGivesItsMessagesBack(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartDev(t)
	a.Publish("default", "m")
	work := harness.Start(t, "work", exec.Command(harness.Fairlead, "work", "default", "--concurrency", "2", "--", "sh", "-c", "echo begun; exec sleep 600"), a.Env()...)
	// What its agent has not written yet when it dies does not count as an attempt.
	harness.Eventually(t, "the message is worked on", harness.Timeout, func() bool { return strings.Contains(work.Stdout.String(), "begun") })
	work.Kill()
	d := a.App("default").Take(1, 1)[0]
	harness.Equal(t, "attempt", d.Attempt, 2)
}

// What run --dev says to type next works as it stands.
func TestTheLinesThatRunDevPrints(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartDev(t)
	harness.Eventually(t, "the hints are complete", harness.Timeout, func() bool { return strings.Contains(a.Stdout.String(), "/v1/settle\n") })
	hints, export := 0, ""
	for _, line := range strings.Split(a.Stdout.String(), "\n") {
		hint, typed := strings.CutPrefix(line, "  ")
		switch {
		case !typed:
			continue
		case strings.HasPrefix(hint, "export "):
			export = hint + "\n"
		case strings.Contains(hint, " work "): // it ends only when it is told to
			hint = strings.Replace(hint, " work default ", " work default --exit-when-empty ", 1)
			a.Publish("default", "for the worker", api.HeaderKey, "acme")
		}
		hints++
		shell := testbinary.Adopt(exec.Command("bash", "-e", "-c", export+hint))
		shell.Env = harness.Environment()
		if out, err := shell.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", hint, err, out)
		} else if strings.Contains(hint, " pull ") && !strings.Contains(string(out), "monthly report") {
			t.Errorf("%s printed %s, want what was published", hint, out)
		}
	}
	if hints < 6 {
		t.Errorf("%d lines to type in\n%s", hints, a.Stdout.String())
	}
}

// demo and bench leave nothing behind when nobody reads on, as in "fairlead demo | head".
func TestNothingStaysOfACommandThatNobodyReads(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, args := range [][]string{{"demo"}, {"bench", "--messages", "2", "--run", "plain$"}} {
		dir := harness.TempDir(t)
		read, write, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		_ = read.Close()
		cmd := testbinary.Adopt(exec.Command(harness.Fairlead, args...))
		cmd.Stdout, cmd.Env = write, harness.Environment("TMPDIR="+dir)
		_ = cmd.Run() // how it ends is of no interest: nobody reads on
		_ = write.Close()
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("%s left %v, %v", args[0], left, err)
		}
	}
}

// bench runs agents, one server and three of them, and prints a line for each measurement.
func TestBenchPrintsRatios(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	out, err := testbinary.Adopt(exec.Command(harness.Fairlead, "bench", "--messages", "300", "--run", "plain$|tenants=10$|Deliver/leader$")).CombinedOutput()
	if err != nil || strings.Count(string(out), "\nBenchmark") != 6 || strings.Count(string(out), " of-plain\n") != 2 {
		t.Errorf("%v\n%s", err, out)
	}
}
