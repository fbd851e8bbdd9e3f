// Package workers tests the worker that does without a client, in bash, against a fake agent, which can be made to go away at a chosen
// moment. All workers run against the real one in the integration tests.
package workers

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const (
	script = "bash/worker.sh"
	// work is the script's one line of work. obedient does instead what the payload says: "fail …" fails, "slow …" takes three seconds,
	// and "held …" lasts until there is a file beside the socket, or the test is over.
	work     = `echo "$queue p$priority ${key:--}: $(cat)"`
	obedient = `read -r payload; case $payload in fail*) return 3;; slow*) sleep 3;;
    held*) until [ -e "${FAIRLEAD_SOCKET#unix://}.open" ] || [ ! -e "$0" ]; do sleep 0.05; done;; esac
  echo "did $payload"`
)

// A worker is a running example.
type worker struct {
	t      *testing.T
	cmd    *exec.Cmd
	exited chan struct{}

	mu     sync.Mutex
	output bytes.Buffer
}

func (w *worker) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.output.Write(p)
}

func (w *worker) text() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.output.String()
}

func start(t *testing.T, f *fakeAgent) *worker {
	t.Helper()
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip(err)
	}
	text, err := os.ReadFile(script)
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(text), work); n != 1 {
		t.Fatalf("the handler's line is in the example %d times, want once: %s", n, work)
	}
	file := filepath.Join(t.TempDir(), "worker.sh")
	if err := os.WriteFile(file, []byte(strings.Replace(string(text), work, obedient, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	w := &worker{t: t, cmd: exec.Command("bash", file), exited: make(chan struct{})}
	w.cmd.Env = append(os.Environ(), "FAIRLEAD_SOCKET=unix://"+f.socket, "WORKER_LEASE=3")
	w.cmd.Stdout, w.cmd.Stderr = w, w
	w.cmd.WaitDelay = time.Second
	if err := w.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { _ = w.cmd.Wait(); close(w.exited) }()
	t.Cleanup(func() {
		_ = w.cmd.Process.Kill()
		<-w.exited
		if t.Failed() {
			t.Logf("it printed:\n%s", w.text())
		}
	})
	return w
}

// terminate sends SIGTERM and wants a clean exit.
func (w *worker) terminate(within time.Duration) {
	w.t.Helper()
	_ = w.cmd.Process.Signal(syscall.SIGTERM)
	w.exits(within)
}

func (w *worker) exits(within time.Duration) {
	w.t.Helper()
	select {
	case <-w.exited:
	case <-time.After(within):
		w.t.Fatalf("still running %v after SIGTERM", within)
	}
	if code := w.cmd.ProcessState.ExitCode(); code != 0 {
		w.t.Errorf("exit code %d, want 0", code)
	}
}

func TestTheWorkerHandlesSettlesAndRetries(t *testing.T) {
	t.Parallel()
	f := newFakeAgent(t)
	var want []string
	for i := range 9 {
		want = append(want, fmt.Sprintf("job %d", i))
	}
	f.publish(append(slices.Clone(want), "fail once job 9")...)
	w := start(t, f)
	want = append(want, "job 9")
	f.await("ten acks", func() bool { return len(f.acked) == 10 })
	f.await("waiting pull", func() bool { return f.pulls == 1 })
	if !slices.Equal(f.nacked, []string{"fail once job 9"}) {
		t.Errorf("nacked %q, want the one that failed", f.nacked)
	}
	if !slices.Equal(f.acked, want) {
		t.Errorf("acked %q, want %q", f.acked, want)
	}
	w.terminate(5 * time.Second)
	f.await("end of the pull", func() bool { return f.pulls == 0 })
}

// What is not known to be done is said again: nobody else gets the message before its lease ends.
func TestTheWorkerSaysAgainWhatIsNotKnownToBeDone(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	f := newFakeAgent(t)
	f.change(func() { f.deaf = 2 })
	f.publish("job 1", "job 2")
	w := start(t, f)
	f.await("acks", func() bool { return len(f.acked) >= 2 && len(f.held) == 0 })
	w.terminate(5 * time.Second)
}

func TestTheWorkerExtendsALongJobAndFinishesItOnSIGTERM(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	f := newFakeAgent(t)
	f.publish("held job")
	w := start(t, f)
	f.await("extension of the running job", func() bool { return f.extended > 0 })
	_ = w.cmd.Process.Signal(syscall.SIGTERM)
	if err := os.WriteFile(f.socket+".open", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	w.exits(10 * time.Second)
	if !slices.Equal(f.acked, []string{"held job"}) || len(f.held) > 0 {
		t.Errorf("after SIGTERM: acked %q, held %v; want the running job finished and settled", f.acked, f.held)
	}
}

func TestTheWorkerGoesOnWhenTheAgentRestarts(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	f := newFakeAgent(t)
	f.publish("job 1")
	w := start(t, f)
	f.await("first ack", func() bool { return len(f.acked) == 1 && f.pulls == 1 })
	f.stop()
	f.await("end of all connections", func() bool { return f.pulls == 0 })
	f.publish("job 2", "job 3")
	f.start()
	f.await("acks of the new agent's messages", func() bool { return len(f.acked) == 3 })
	w.terminate(5 * time.Second)
}

func TestTheWorkerSurvivesAnAgentThatDiesDuringAJob(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	f := newFakeAgent(t)
	f.publish("slow job")
	w := start(t, f)
	f.await("message in hand", func() bool { return len(f.held) == 1 && f.pulls == 0 })
	f.stop()
	f.start()
	f.await("ack by the next agent", func() bool { return slices.Equal(f.acked, []string{"slow job"}) })
	w.terminate(10 * time.Second)
}

func TestTheWorkerIsShort(t *testing.T) {
	text, err := os.ReadFile(script)
	if err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(string(text), "\n"); lines >= 80 {
		t.Errorf("%s has %d lines, want fewer than 80", script, lines)
	}
}
