package dbtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// runFramework runs the tests of a framework, which are in testdata, beside PostgreSQL, an agent and a relay. The tests
// create the table with their migration.
func runFramework(t *testing.T, name string, args ...string) {
	d := newDatabase(t, outbox.Postgres)
	d.exec("alter table outbox rename to documented") // for a comparison with the migration's table
	a := startAgent(t,
		"name: default, fair_share: true, history: 1h, priority_levels: 5, plans: {premium: {in_flight: 9}}",
		"name: mail, fair_share: true, history: 1h",
		"name: unserved, fair_share: true, history: 1h, priority_levels: 5, plans: {premium: {in_flight: 9}}")
	startRelay(t, d.box(a.Client), d.DB)
	cmd := clientCommand(t, a, name, args...)
	cmd.Dir, cmd.SysProcAttr = "testdata", &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = append(cmd.Env, "PGHOST="+d.server.dir, "PGUSER=app", "PGDATABASE=postgres")
	out, err := cmd.CombinedOutput()
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // whatever a crashed test has left
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
}

func needGems(t *testing.T, gems string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "ruby", "-e", "ARGV[0].split.each { |name| gem name }", gems).CombinedOutput(); err != nil {
		skipUnlessCI(t, "Ruby lacks one of "+gems+": run .ci/ruby\n"+string(out))
	}
}

// goCache returns the folder into which .ci/ruby unpacks the newer versions.
func goCache(t *testing.T) string {
	cache, err := exec.CommandContext(t.Context(), "go", "env", "GOCACHE").Output()
	check(t, err)
	return strings.TrimSpace(string(cache))
}

func TestActiveJob(t *testing.T) {
	t.Parallel()
	needGems(t, "minitest activejob activerecord pg sqlite3")
	runFramework(t, "ruby", "active_job_test.rb")
}

func TestActiveJobThatDefersToTheCommit(t *testing.T) {
	t.Parallel()
	longtest.Only(t)
	needGems(t, "minitest pg sqlite3")
	gems := filepath.Join(goCache(t), "fairlead-rails-7.2")
	folders, _ := filepath.Glob(gems + "/*/lib") // the patterns are valid
	nested, _ := filepath.Glob(gems + "/*/lib/concurrent-ruby")
	if len(folders) == 0 {
		skipUnlessCI(t, "Rails 7.2 is missing: run .ci/ruby")
	}
	runFramework(t, "ruby", "-I", strings.Join(append(folders, nested...), string(filepath.ListSeparator)), "active_job_test.rb")
}

func TestRails(t *testing.T) {
	t.Parallel()
	longtest.Only(t)
	needGems(t, "minitest railties activerecord actionmailer pg sqlite3 bundler")
	runFramework(t, "ruby", "rails_test.rb")
}

func TestRailsOnANewerRuby(t *testing.T) {
	t.Parallel()
	longtest.Only(t)
	bin := filepath.Join(goCache(t), "fairlead-ruby-3.3", "bin")
	if _, err := os.Stat(bin); err != nil {
		skipUnlessCI(t, "Ruby 3.3 is missing: run .ci/ruby")
	}
	runFramework(t, "env", "PATH="+bin+string(filepath.ListSeparator)+os.Getenv("PATH"), "WANT_RUBY=3.3", "ruby", "rails_test.rb")
}

func TestDjangoAndCelery(t *testing.T) {
	t.Parallel()
	python := os.Getenv("FRAMEWORKS_PYTHON")
	if python == "" {
		skipUnlessCI(t, "no Python with Django and Celery: export FRAMEWORKS_PYTHON=$(.ci/frameworks)")
	}
	for _, module := range []string{"test_django_tasks", "test_django_table", "test_celery", "test_fallback"} {
		t.Run(module, func(t *testing.T) {
			t.Parallel()
			runFramework(t, python, "-m", "unittest", "-v", module)
		})
	}
}
