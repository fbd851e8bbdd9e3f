package conformance

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// These tests run the clients inside the programs that people run them in. .ci/hosts installs those.

// unavailable skips a test that lacks a tool. CI must have everything, so there it fails.
func unavailable(t *testing.T, why any) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatal(why)
	}
	t.Skip(why)
}

// pythonWith returns an interpreter that has these modules. The system's packages are not for every python3.
func pythonWith(t *testing.T, modules string) string {
	t.Helper()
	for _, python := range []string{"python3", "/usr/bin/python3"} {
		if exec.Command(python, "-c", "import "+modules).Run() == nil {
			return python
		}
	}
	unavailable(t, "no Python has "+modules+": run .ci/hosts")
	return ""
}

// host runs a program with the Python client and a way to the agent, until the test ends or stop is called.
func (a *agent) host(t *testing.T, cmd *exec.Cmd, stopSignal syscall.Signal) (stop func()) {
	t.Helper()
	var said testbinary.Output
	cmd.Env = append(environ(a.socket), "PYTHONPATH=../python:testdata", "PYTHONDONTWRITEBYTECODE=1")
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &said, &said, patience
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(stopSignal)
		_ = cmd.Wait()
	})
	t.Cleanup(func() {
		stop()
		if t.Failed() {
			t.Logf("%s said:\n%.4000s", cmd, said.String())
		}
	})
	return stop
}

// ended waits for the end of a job.
func (a *agent) ended(t *testing.T, queue string, seq uint64) (job *api.Job) {
	t.Helper()
	await(t, fmt.Sprintf("job %d of %s ends", seq, queue), func() bool {
		var err error
		job, err = a.app.Job(t.Context(), queue, client.JobRef{Seq: seq})
		return err == nil && job.State.Ended()
	})
	return job
}

// result publishes a job, and waits for its end.
func (a *agent) result(t *testing.T, queue, payload string) *api.Job {
	t.Helper()
	published, err := a.app.Publish(t.Context(), queue, client.Message{Data: []byte(payload)})
	if err != nil {
		t.Fatal(err)
	}
	return a.ended(t, queue, published.Seq)
}

// With --preload the client is imported before gevent patches threading, so all greenlets are one thread to it.
func TestEachCallerUnderGeventGetsItsOwnOutput(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	python := pythonWith(t, "gunicorn, gevent")
	a := newAgent(t, "", map[string][2]string{"web": {", fair_share: true, history: 1h"}})
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	file, err := listener.File()
	if err != nil {
		t.Fatal(err)
	}
	gunicorn := exec.Command(python, "-m", "gunicorn", "-k", "gevent", "--preload", "--backlog", "512", "--bind", "fd://3", "web:app")
	gunicorn.ExtraFiles = []*os.File{file}
	a.host(t, gunicorn, syscall.SIGINT)
	_, _ = file.Close(), listener.Close()

	const callers = 200
	var all sync.WaitGroup
	defer all.Wait()
	for i := range callers {
		all.Go(func() {
			answer, err := (&http.Client{Timeout: 2 * patience}).Get(fmt.Sprintf("http://%s/t%d", listener.Addr(), i))
			if err != nil {
				t.Error(err)
				return
			}
			defer answer.Body.Close()
			if got, _ := io.ReadAll(answer.Body); string(got) != fmt.Sprintf(`["t%d", "for t%[1]d"]`, i) {
				t.Errorf("tenant t%d got %.60q", i, got)
			}
		})
	}
	a.holds(t, "web", callers) // so all of them wait at once
	a.serve(t, "web", callers, func(m *client.Message) any { return "for " + m.Key })
}

// postgres returns the folder of a new server's socket, and a function that starts the server.
func postgres(t *testing.T, a *agent) (dir string, start func() (stop func())) {
	t.Helper()
	initdb, err := exec.LookPath("initdb")
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(found) > 0 {
		initdb = found[0]
	} else if err != nil {
		unavailable(t, "PostgreSQL is missing: run .ci/hosts")
	}
	if dir, err = os.MkdirTemp("", "pg"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	var user syscall.SysProcAttr
	if os.Geteuid() == 0 { // PostgreSQL refuses root
		const nobody = 65534
		user.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
		if err := os.Chown(dir, nobody, nobody); err != nil {
			t.Fatal(err)
		}
	}
	tool := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(filepath.Dir(initdb), name), args...)
		cmd.Dir, cmd.SysProcAttr = dir, &user
		return cmd
	}
	if out, err := tool("initdb", "-D", "data", "-U", "app", "-A", "trust", "--no-sync", "--no-locale", "-E", "UTF8").CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	return dir, func() func() {
		stop := a.host(t, tool("postgres", "-D", "data", "-k", dir, "-h", "", "-F"), syscall.SIGINT)
		await(t, "PostgreSQL is ready", func() bool { return tool("pg_isready", "-h", dir, "-U", "app", "-d", "postgres").Run() == nil })
		return stop
	}
}

func TestADjangoWorkerOutlivesARestartOfItsDatabase(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	python := pythonWith(t, "django, psycopg2")
	queue := [2]string{", history: 1h" + oneAttempt}
	queues := map[string][2]string{"middleware": queue, "thread": queue, "process": queue, "task": queue}
	a := newAgent(t, "", queues)
	dir, start := postgres(t, a)
	a.host(t, exec.Command(python, "testdata/orm.py", dir), syscall.SIGTERM)
	for round := range 2 {
		stop := start()
		for name := range queues {
			// The output names the connection, which lasts unless the middleware closes it.
			first, second := a.result(t, name, quick), a.result(t, name, quick)
			if kept := string(first.Output) == string(second.Output); first.State != "done" || second.State != "done" || kept == (name == "middleware") {
				t.Errorf("%s, after %d restarts: %+v and %+v", name, round, first, second)
			}
		}
		stop()
	}
}

// A bundle has no files of the package beside it, and as an ES module no require.
func TestANodeWorkerRunsFromABundle(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	if _, err := exec.LookPath("esbuild"); err != nil {
		unavailable(t, "esbuild is missing: run .ci/hosts")
	}
	a := newAgent(t, "", map[string][2]string{"esm": {remembered}, "cjs": {remembered}})
	for format, extension := range map[string]string{"esm": ".mjs", "cjs": ".cjs"} {
		bundle := filepath.Join(t.TempDir(), "worker"+extension)
		build := exec.Command("esbuild", "--bundle", "--minify", "--platform=node", "--format="+format, "--outfile="+bundle)
		build.Stdin = strings.NewReader(`import { Reject, work } from '../node/index.js'; import '../node/testing.js';
			work(process.argv[2], (m) => { if (m.data.length) throw new Reject('bad'); m.output = 17; });`)
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("esbuild: %v\n%s", err, out)
		}
		a.host(t, exec.Command("node", bundle, format), syscall.SIGTERM)
		if done, dead := a.result(t, format, ""), a.result(t, format, "x"); string(done.Output) != "17" || dead.Reason != "rejected" {
			t.Errorf("%s: %+v and %+v", format, done, dead)
		}
	}
}

// The kernel keeps every signal from a container's first process unless it has a handler, even SIGKILL.
func TestAsTheFirstProcess(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	unshare := []string{"unshare", "--map-root-user", "--pid", "--mount-proc", "--kill-child"}
	if _, err := exec.LookPath(unshare[0]); err != nil {
		unavailable(t, "unshare is missing: install util-linux")
	}
	if out, err := exec.Command(unshare[0], append(unshare[1:], "true")...).CombinedOutput(); err != nil {
		unavailable(t, fmt.Sprintf("this machine allows no process namespace: %v: %s", err, out))
	}
	runCases(t, []testCase{{name: "process 1 blocks for ever", queue: oneAttempt + ", timeout: 4s", run: func(s *scene) {
		s.command = slices.Concat(unshare, s.command)
		abandoned(`{"busy_ms":600000}`)(s)
	}}})
}
