//go:build long

// Package ruby has the tests of the Ruby gem run with those of Go.
package ruby

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// A suite is one run of a file in test/.
type suite struct {
	name, gems string
	long       bool
	rails      string // another version than the installed one
}

// specialSuites lists the files that take long, or need more gems than minitest.
var specialSuites = []suite{
	{"recurrence", "minitest fugit activesupport", false, ""},
	{"grace", "minitest activejob", true, ""},
	{"grace", "minitest activejob", true, "7.2"},
	{"incidents", "minitest activejob", true, ""},
	{"incidents", "minitest activejob", true, "7.2"},
	{"plans", "minitest activejob", false, ""},
	{"give_way", "minitest activejob", true, ""},
	{"give_way", "minitest activejob", true, "7.2"},
	{"process", "minitest", true, ""},
	{"async", "minitest async", true, ""},
	{"active_job", "minitest activejob", false, ""},
	{"active_job", "minitest activejob", true, "7.2"},
	{"commit", "minitest activejob activerecord sqlite3", true, ""},
	{"commit", "minitest activejob activerecord sqlite3", true, "7.2"},
	{"refusals", "minitest activejob activerecord sqlite3", true, ""},
	{"refusals", "minitest activejob activerecord sqlite3", true, "7.2"},
	{"events", "minitest activejob", false, ""},
	{"concurrency", "minitest activejob activerecord sqlite3", true, "7.2"},
	{"concurrency+before", "minitest activejob activerecord sqlite3", true, ""},
	{"concurrency+after", "minitest activejob activerecord sqlite3", true, ""},
	{"command", "minitest activejob bundler", true, ""},
	{"solid_queue", "minitest railties activejob", true, ""},
	{"sidekiq", "minitest activejob", true, ""},
	{"move", "minitest activejob activerecord sqlite3 delayed_job_active_record", true, ""},
	{"solid_queue_move", "minitest railties activejob activerecord sqlite3", true, "7.2"},
	{"unmet_settings", "minitest activejob activerecord", true, ""},
	{"rails", "minitest railties activerecord actionmailer sqlite3 bundler", true, ""},
}

// allSuites returns specialSuites, and a quick suite for every other file in test/.
func allSuites(t *testing.T) []suite {
	all := slices.Clone(specialSuites)
	for _, file := range longtest.Files(t, "test/*_test.rb") {
		name := strings.TrimSuffix(filepath.Base(file), "_test.rb")
		if !slices.ContainsFunc(all, func(s suite) bool { return s.name == name }) {
			all = append(all, suite{name: name, gems: "minitest"})
		}
	}
	return all
}

func TestRuby(t *testing.T) {
	agent := testbinary.Agent(t)
	for _, suite := range allSuites(t) {
		t.Run(suite.name+suite.rails, func(t *testing.T) {
			t.Parallel()
			if suite.long {
				longtest.Only(t)
			}
			if suite.name == "solid_queue_move" && os.Getenv("SOLID_QUEUE_SOURCE") == "" {
				t.Skip("set SOLID_QUEUE_SOURCE to a checkout of Solid Queue")
			}
			need(t, suite.gems)
			file, solidQueue, _ := strings.Cut(suite.name, "+")
			cmd := exec.CommandContext(t.Context(), "ruby", "test/"+file+"_test.rb")
			cmd.Env = append(os.Environ(), "FAIRLEAD_BINARY="+agent)
			if solidQueue != "" { // says when to load it
				cmd.Env = append(cmd.Env, "SOLID_QUEUE="+solidQueue)
			}
			if suite.rails != "" {
				cmd.Env = append(cmd.Env, "RUBYLIB="+railsLoadPath(t, suite.rails))
			}
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

// need skips a test that lacks Ruby or one of these gems.
func need(t *testing.T, gems string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "ruby", "-e", "ARGV[0].split.each { |name| gem name }", gems).CombinedOutput()
	if err != nil {
		unavailable(t, "it needs Ruby with %s, which .ci/ruby installs: %v\n%.300s", gems, err, out)
	}
}

// railsLoadPath returns the load path of a version of Rails that .ci/ruby has unpacked.
func railsLoadPath(t *testing.T, version string) string {
	t.Helper()
	cache, err := exec.CommandContext(t.Context(), "go", "env", "GOCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	gems := filepath.Join(strings.TrimSpace(string(cache)), "fairlead-rails-"+version)
	folders, _ := filepath.Glob(gems + "/*/lib") // the patterns are valid
	nested, _ := filepath.Glob(gems + "/*/lib/concurrent-ruby")
	if len(folders) == 0 {
		unavailable(t, "it needs Rails %s, which .ci/ruby unpacks", version)
	}
	return strings.Join(append(folders, nested...), string(filepath.ListSeparator))
}

// unavailable skips a test. CI must have everything, so there it fails.
func unavailable(t *testing.T, format string, args ...any) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}
