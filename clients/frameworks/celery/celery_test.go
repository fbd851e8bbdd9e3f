package celery

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

func TestMain(m *testing.M) {
	flag.Parse()
	_ = flag.Set("test.parallel", "4") // the tests wait about half of the time
	os.Exit(m.Run())
}

// Each file of tests/ runs in a process of its own, beside the others.
func TestCelery(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts real programs")
	}
	python := os.Getenv("FRAMEWORKS_PYTHON")
	if python == "" {
		const why = "no Python with Celery: export FRAMEWORKS_PYTHON=$(.ci/frameworks)"
		if os.Getenv("CI") != "" {
			t.Fatal(why)
		}
		t.Skip(why)
	}
	bin := filepath.Dir(testbinary.Agent(t))
	client, err := filepath.Abs("../../python")
	if err != nil {
		t.Fatal(err)
	}
	env := append(os.Environ(), "PATH="+bin+":"+filepath.Dir(python)+":"+os.Getenv("PATH"), "PYTHONPATH="+client, "PYTHONDONTWRITEBYTECODE=1")
	files, err := filepath.Glob("tests/test_*.py")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d files of tests: %v", len(files), err)
	}
	for _, file := range files {
		module := strings.TrimSuffix(filepath.Base(file), ".py")
		t.Run(module, func(t *testing.T) { unittest(t, python, env, module) })
	}
	oldest := filepath.Join(filepath.Dir(python), "../envs/oldest/bin/python")
	t.Run("what needs an older Celery", func(t *testing.T) {
		unittest(t, oldest, env, "test_extensions.Batches", "test_errors.Errors.test_the_long_url_needs_no_import")
	})
	t.Run("oldest Celery", func(t *testing.T) {
		longtest.Only(t)
		unittest(t, oldest, env, "test_pools.Prefork", "test_scheduling.Publishing", "test_locks.Locks.test_a_retry_keeps_the_lock_and_other_tasks_inherit_none",
			"test_faults.Crashes.test_a_warm_shutdown_waits_for_a_child_to_confirm_its_task", "test_incidents.Incidents.test_retries_count_as_failures_and_wake",
			"test_incidents.Incidents.test_a_task_names_its_delivery_in_every_publish", "test_consumer_restart", "test_fences")
	})
}

// unittest runs Python's tests with these names, in parallel with other calls.
func unittest(t *testing.T, python string, env []string, names ...string) {
	t.Helper()
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), python, append([]string{"-m", "unittest", "-v"}, names...)...)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = "tests", env, &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.CombinedOutput()
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // whatever a crashed test has left
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
}
