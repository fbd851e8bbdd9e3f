package manual

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// Each program publishes one job to a queue named emails and works on it.
const (
	firstPythonJob = `PYTHONPATH=lib python3 -c '
import threading
from fairlead_client import Worker, publish, run, testing
stop = threading.Event()
publish("emails", "hello")
run(Worker("emails", lambda message: (print(message.data.decode()), stop.set())), stop=stop)'`

	firstNodeJob = `node --input-type=module -e '
import { publish, work } from "fairlead";
import "fairlead/testing";
const stop = new AbortController();
await publish("emails", "hello");
await work("emails", ({ data }) => { console.log(String(data)); stop.abort(); }, { signal: stop.signal });'`

	firstGoJob = `echo 'package main
import ("context"; "fmt"; "github.com/fairlead/fairlead/client")
func main() {
	ctx := context.Background()
	if _, err := client.Publish(ctx, "emails", client.Message{Data: []byte("hello")}); err != nil { panic(err) }
	show := func(_ context.Context, m *client.Message) error { fmt.Println(string(m.Data)); return nil }
	if err := client.Work(ctx, "emails", 1, show, client.Limit(1)); err != nil { panic(err) }
}' >main.go; go mod tidy 2>tidy.log || cat tidy.log; go run .`
)

// Outside the checkout, each client installs from a clone, and finds a dev agent without a file or a variable.
// deploy/release tests the packages of a release.
func TestClientsInstall(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	if _, err := os.Stat(client.DefaultSocket); err == nil {
		t.Skip("the clients would find the agent that is installed on this machine")
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	tmp := harness.TempDir(t)
	shell := func(t *testing.T, dir, script string) string {
		t.Helper()
		cmd := testbinary.Adopt(exec.CommandContext(t.Context(), "sh", "-ec", script))
		cmd.Dir = dir
		cmd.Env = harness.Environment("TMPDIR="+tmp, "ROOT="+root, "CLONE="+tmp+"/clone", "npm_config_offline=true", "npm_config_cache="+tmp+"/npm")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}
	// A repository of the working tree's files, so that changes count before they are committed.
	shell(t, tmp, `mkdir clone; cd clone; tar -C "$ROOT" --exclude node_modules -cf - package.json LICENSE .gitignore clients | tar -xf -
git init -q; git add .; git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm clients`)
	harness.Start(t, "run --dev", exec.Command(harness.Fairlead, "run", "--dev"), "TMPDIR="+tmp).DevAgent(t)

	const pip = "python3 -m pip install --no-compile --no-cache-dir --target lib "
	for _, way := range []struct {
		name, install, run string
		slow               bool
	}{
		{"pip from git", pip + `"git+file://$CLONE#subdirectory=clients/python"`, firstPythonJob, false},
		{"pip from a wheel", `python3 -m pip wheel "$CLONE/clients/python"; ` + pip + "*.whl", firstPythonJob, true},
		{"pip from an sdist", `python3 -m venv tools; tools/bin/pip install build; tools/bin/python -m build --sdist --outdir . "$CLONE/clients/python"; ` + pip + "*.tar.gz", firstPythonJob, true},
		{"npm from git", `npm install --prefix . --allow-git=all "git+file://$CLONE"`, firstNodeJob, false},
		{"npm from a package", `npm pack "$CLONE/clients/node"; npm install --prefix . ./*.tgz`, firstNodeJob, true},
		{"go from a clone", `go mod init app; go mod edit -replace github.com/fairlead/fairlead="$ROOT" -require github.com/fairlead/fairlead@v0.0.0`, firstGoJob, true},
	} {
		t.Run(way.name, func(t *testing.T) {
			if way.slow {
				harness.Slow(t)
			}
			if _, err := exec.LookPath(strings.Fields(way.install)[0]); err != nil {
				harness.SkipUnlessCI(t, err.Error())
			}
			dir := t.TempDir()
			shell(t, dir, way.install)
			harness.Equal(t, "all that it prints", shell(t, dir, way.run), "hello\n")
		})
	}
}
