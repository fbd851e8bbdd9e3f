package release

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// An app is a fresh folder, on a machine without Go.
type app struct {
	t   *testing.T
	dir string
	env []string
}

func newApp(t *testing.T) *app {
	t.Helper()
	// Go can share a folder with the other tools, so the PATH gets links to everything else.
	tools := t.TempDir()
	for _, folder := range filepath.SplitList(os.Getenv("PATH")) {
		programs, _ := os.ReadDir(folder)
		for _, p := range programs {
			if name := p.Name(); name != "go" && name != "fairlead" {
				_ = os.Symlink(filepath.Join(folder, name), filepath.Join(tools, name)) // the first one wins
			}
		}
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "app")
	a := &app{t, filepath.Dir(dir), append(os.Environ(), "PATH="+dir+"/venv/bin:"+tools, "DIST="+dist, "REPOSITORY="+root, "GEM_HOME="+t.TempDir(), "npm_config_cache="+t.TempDir())}
	a.run("! command -v go; mkdir app")
	a.dir = dir
	return a
}

func (a *app) command(script string) *exec.Cmd {
	cmd := exec.CommandContext(a.t.Context(), "sh", "-ec", script)
	cmd.Dir, cmd.Env = a.dir, a.env
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

func (a *app) run(script string) {
	a.t.Helper()
	if out, err := a.command(script).CombinedOutput(); err != nil {
		a.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// installLine returns a language's command in docs/install.md, and how that page starts the binary.
func installLine(t *testing.T, language string) (install, fairlead string) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/install.md")
	row := regexp.MustCompile("(?m)^\\| " + language + " \\| `(.*)` \\| `(.*)` \\|$").FindSubmatch(page)
	if row == nil {
		t.Fatalf("the page has no row for %s (%v)", language, err)
	}
	return string(row[1]), string(row[2])
}

// Each app publishes one job, whose handler writes its payload into the file done.
var apps = map[string]struct{ create, worker string }{
	"Python": {`python3 -m venv venv; pip install 'celery==5.7.*'
cat >shop.py <<'END'
import pathlib
import celery
import fairlead_client.celery
app = celery.Celery("shop", broker="fairlead://")
@app.task
def report(text):
    pathlib.Path("done").write_text(text)
END`, `python3 -c "import shop; shop.report.delay(\"hello\")" && exec celery -A shop worker --concurrency 1`},

	"Node": {`echo {} >package.json
cat >worker.mjs <<'END'
import { writeFileSync } from "node:fs";
import { publish, work } from "fairlead";
await publish("default", "hello");
await work("default", ({ data }) => writeFileSync("done", data));
END`, `exec node worker.mjs`},

	"Ruby": {`"$REPOSITORY/examples/rails/new-app" .
rm Gemfile.lock bin/fairlead-jobs
sed -i 's/^gem "fairlead".*/gem "fairlead"\ngem "fairlead-bin"/' Gemfile
sed -i '/config.load_defaults/a config.active_job.queue_adapter = :fairlead' config/application.rb
echo 'class ReportJob < ApplicationJob; def perform(text) = File.write("done", text); end' >app/jobs/report_job.rb`, `bin/rails runner "ReportJob.perform_later(\"hello\")" && exec bin/fairlead-jobs`},
}

func TestAppsRunWithoutGo(t *testing.T) {
	for language, c := range apps {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			a := newApp(t)
			install, fairlead := installLine(t, language)
			a.run(c.create)
			a.run(install)

			var exit *exec.ExitError
			if out, err := a.command("exec " + fairlead + " run --dev -- sh -c 'exit 7'").CombinedOutput(); !errors.As(err, &exit) || exit.ExitCode() != 7 {
				t.Errorf("the command exits with 7, and the launcher says: %v\n%s", err, out)
			}

			var said strings.Builder
			worker := a.command("exec " + fairlead + " run --dev -- sh -c '" + c.worker + "'")
			worker.Stdout, worker.Stderr = &said, &said
			if err := worker.Start(); err != nil {
				t.Fatal(err)
			}
			ended := make(chan error, 1)
			go func() { ended <- worker.Wait() }()
			for deadline := time.Now().Add(3 * time.Minute); time.Now().Before(deadline) && len(ended) == 0 && a.done() == ""; {
				time.Sleep(50 * time.Millisecond)
			}
			program, _ := os.Readlink("/proc/" + strconv.Itoa(worker.Process.Pid) + "/exe")
			_ = worker.Process.Signal(syscall.SIGTERM) // only to the process that the launcher was
			if err := <-ended; err != nil || a.done() != "hello" || filepath.Base(program) != "fairlead" {
				t.Errorf("the job has written %q, and the process was %s; after SIGTERM: %v\n%s", a.done(), program, err, &said)
			}
		})
	}
}

func (a *app) done() string {
	text, _ := os.ReadFile(filepath.Join(a.dir, "done"))
	return string(text)
}
