package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// ClientLanguages lists the languages that StartClientWorker supports.
var ClientLanguages = []string{"go", "python", "node"}

// StartClientWorker runs testdata/worker beside an agent, with one language's client from a source tree.
// The worker appends the id of each job that succeeds to the file log. With PREFETCH=1 in env, it asks to prefetch.
func StartClientWorker(t *testing.T, a *Agent, tree, language, log string, env ...string) *Process {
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
		cmd = exec.Command("python3", "-B", "../testdata/worker/worker.py", log)
	default:
		cmd = exec.Command("node", "../testdata/worker/worker.mjs", log, filepath.Join(tree, "clients/node"))
	}
	if cmd.Err != nil {
		SkipUnlessCI(t, cmd.Err.Error())
	}
	return Start(t, language+" worker", cmd, slices.Concat(a.Env(), env, []string{"PYTHONPATH=" + filepath.Join(tree, "clients/python")})...)
}

// goWorkers maps source trees to built workers. It is guarded by building, so that parallel tests do not build a worker twice.
var (
	goWorkers = map[string]string{}
	building  sync.Mutex
)

func buildGoWorker(t *testing.T, tree string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	if binary, ok := goWorkers[tree]; ok {
		return binary
	}
	source, err := filepath.Abs("../testdata/worker")
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(filepath.Dir(Fairlead), fmt.Sprint("worker", len(goWorkers)))
	args := []string{"build", "-C", tree, "-o", binary, filepath.Join(source, "main.go")}
	if _, err := os.Stat(filepath.Join(tree, "client/prefetch.go")); err == nil {
		args = append(args, filepath.Join(source, "prefetch.go"))
	}
	// A file named on the command line takes its imports from the module of the working directory.
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		t.Fatalf("building the Go worker: %v\n%s", err, out)
	}
	goWorkers[tree] = binary
	return binary
}

// SucceededJobs returns the job ids that workers from StartClientWorker have written to the file log.
func SucceededJobs(log string) []string {
	text, _ := os.ReadFile(log) // absent until a worker has started
	return strings.Fields(string(text))
}
