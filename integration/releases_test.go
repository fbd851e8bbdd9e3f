package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// The commits whose programs and stored data must keep working.
const (
	beforeJournal = "65bc27f"
	journalV1     = "e89be54"
	withJobTable  = "7565c45"
	withErasures  = "faf87287"
	withEvents    = "355ce08d"
)

// journalReleases can share a queue with the code under test. They are the commits of .ci/releases.
var journalReleases = []string{journalV1, withJobTable, withErasures, withEvents}

func TestEveryReleaseIsTested(t *testing.T) {
	text, err := os.ReadFile("../.ci/releases")
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "the releases", fmt.Sprint(strings.Fields(string(text))), fmt.Sprint(journalReleases))
}

// building keeps parallel tests from building the same program twice.
var building sync.Mutex

// releaseTree returns a folder with the source of an earlier commit and its agent, named fairlead.
// A checkout without that commit skips the test, except in CI. Building a release makes any test a long one.
func releaseTree(t *testing.T, commit string) string {
	t.Helper()
	slow(t)
	if err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		unavailable(t, "commit "+commit+" is not in this checkout")
	}
	building.Lock()
	defer building.Unlock()
	build := exec.Command("../.ci/release-tree", commit)
	build.Stderr = os.Stderr
	out, err := build.Output()
	if err != nil {
		t.Fatalf("building %s: %v", commit, err)
	}
	return strings.TrimSpace(string(out))
}

// releasedAgent returns the binary of an earlier commit.
func releasedAgent(t *testing.T, commit string) string {
	t.Helper()
	return filepath.Join(releaseTree(t, commit), "fairlead")
}

// unavailable skips a test that lacks something. CI must have everything, so there it fails.
func unavailable(t *testing.T, why string) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatal(why)
	}
	t.Skip(why)
}

var clientLanguages = []string{"go", "python", "node"}

// startClientWorker runs testdata/worker beside an agent, with one language's client from a source tree.
// The worker appends the id of each job that succeeds to the file log.
func startClientWorker(t *testing.T, a *agent, tree, language, log string) *process {
	t.Helper()
	tree, err := filepath.Abs(tree)
	if err != nil {
		t.Fatal(err)
	}
	var cmd *exec.Cmd
	switch language {
	case "go":
		cmd = exec.Command(buildGoWorker(t, tree), log)
	case "python":
		cmd = exec.Command("python3", "-B", "testdata/worker/worker.py", log)
	default:
		cmd = exec.Command("node", "testdata/worker/worker.mjs", log, filepath.Join(tree, "clients/node"))
	}
	if cmd.Err != nil {
		unavailable(t, cmd.Err.Error())
	}
	return start(t, language+" worker", cmd, append(a.env(), "PYTHONPATH="+filepath.Join(tree, "clients/python"))...)
}

// goWorkers maps source trees to built workers. It is guarded by building.
var goWorkers = map[string]string{}

func buildGoWorker(t *testing.T, tree string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	if binary, ok := goWorkers[tree]; ok {
		return binary
	}
	source, err := filepath.Abs("testdata/worker")
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(filepath.Dir(fairlead), fmt.Sprint("worker", len(goWorkers)))
	args := []string{"build", "-C", tree, "-o", binary, filepath.Join(source, "main.go")}
	if !strings.HasPrefix(filepath.Base(tree), journalV1) {
		args = append(args, filepath.Join(source, "snooze.go"))
	}
	// A file named on the command line takes its imports from the module of the working directory.
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		t.Fatalf("building the Go worker: %v\n%s", err, out)
	}
	goWorkers[tree] = binary
	return binary
}

// succeededJobs reads the log of client workers.
func succeededJobs(log string) []string {
	text, _ := os.ReadFile(log) // absent until a worker has started
	return strings.Fields(string(text))
}
