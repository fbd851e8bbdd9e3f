// Package ruby has the tests of the Ruby gem run with those of Go.
package ruby

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/fairlead/fairlead/internal/longtest"
)

func TestRuby(t *testing.T) {
	agent := filepath.Join(t.TempDir(), "fairlead")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", agent, "../../cmd/agent").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	for _, suite := range []struct {
		name, gems string
		long       bool
	}{
		{"client", "minitest", false},
		{"process", "minitest", true},
		{"active_job", "minitest activejob", true},
		{"command", "minitest activejob bundler", true},
		{"rails", "minitest railties activerecord actionmailer sqlite3 bundler", true},
	} {
		t.Run(suite.name, func(t *testing.T) {
			t.Parallel()
			if suite.long {
				longtest.Only(t)
			}
			need(t, suite.gems)
			cmd := exec.CommandContext(t.Context(), "ruby", "test/"+suite.name+"_test.rb")
			cmd.Env = append(os.Environ(), "FAIRLEAD_BINARY="+agent)
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

// need skips a test that lacks Ruby or one of these gems. CI must have everything, so there it fails.
func need(t *testing.T, gems string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "ruby", "-e", "ARGV[0].split.each { |name| gem name }", gems).CombinedOutput()
	if err == nil {
		return
	}
	report := t.Skipf
	if os.Getenv("CI") != "" {
		report = t.Fatalf
	}
	report("it needs Ruby with %s, which .ci/ruby installs: %v\n%.300s", gems, err, out)
}
