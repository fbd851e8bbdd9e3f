package manifests

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Outside the checkout, the binary installs from a git URL and runs a job without a configuration file.
func TestInstallFromAGitURL(t *testing.T) {
	if os.Getenv("ALL_TESTS") == "" && os.Getenv("FAIRLEAD_SLOW") == "" {
		t.Skip("compiles a fresh clone: set ALL_TESTS=1")
	}
	if _, err := os.Stat("/run/fairlead/agent.sock"); err == nil {
		t.Skip("the commands would find the agent that is installed on this machine")
	}
	source, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	env := []string{"GOBIN=" + dir, "TMPDIR=" + dir, "FAIRLEAD_SOCKET="}
	must(t, env, "git", "clone", "--quiet", "file://"+source, dir+"/clone")
	must(t, env, "go", "-C", dir+"/clone", "install", "-buildvcs=true", "./cmd/fairlead")
	installed := dir + "/fairlead"
	if version := must(t, env, installed, "--version"); strings.Contains(version, "0.0.0") {
		t.Errorf("the version is %s", version)
	}
	_, log := goes(t, env, installed, "run", "--dev", "--no-dashboard")
	eventually(t, "the agent says how to publish", func() bool { return strings.Contains(log.String(), "publish") })
	must(t, env, installed, "publish", "emails", "hello")
	if got := must(t, env, installed, "work", "emails", "--max-messages", "1", "--", "cat"); !strings.Contains(got, "hello") {
		t.Errorf("the worker printed %q", got)
	}
}
