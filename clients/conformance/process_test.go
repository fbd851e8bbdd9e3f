package conformance

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// patience is how long tests wait for what must come.
const patience = 60 * time.Second

// sleepBetweenPolls sleeps for longer as a wait goes on, so that polling leaves the processors to what it waits for.
func sleepBetweenPolls(began time.Time) {
	time.Sleep(min(max(time.Since(began)/10, 5*time.Millisecond), 50*time.Millisecond))
}

// await waits until condition holds.
func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for began := time.Now(); ; sleepBetweenPolls(began) {
		late := time.Since(began) > patience
		if condition() {
			return
		}
		if late {
			t.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// event is a line that a program printed.
type event struct {
	Event       string            `json:"event"`
	Seq         uint64            `json:"seq,omitempty"`
	Attempt     int               `json:"attempt,omitempty"`
	Key         string            `json:"key,omitempty"`
	Priority    int               `json:"priority,omitempty"`
	Queue       string            `json:"queue,omitempty"`
	ID          string            `json:"id,omitempty"`
	Kind        string            `json:"kind,omitempty"`
	Lock        string            `json:"lock,omitempty"`
	LockLimit   int               `json:"lock_limit,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"`
	ContentType string            `json:"content_type,omitempty"`
	Data        []byte            `json:"data_base64,omitempty"`
	Revoked     bool              `json:"revoked,omitempty"`
	Handled     int               `json:"handled,omitempty"`
	Inherited   string            `json:"inherited,omitempty"`
	Remembered  string            `json:"remembered,omitempty"`
	Error       string            `json:"error,omitempty"`
}

// A worker is a program that works.
type worker struct {
	t      *testing.T
	cmd    *exec.Cmd
	exited chan struct{}
	errs   testbinary.Output

	mu     sync.Mutex
	events []event
}

func environ(socket string) []string {
	var env []string
	for _, e := range os.Environ() {
		if !strings.HasPrefix(e, "FAIRLEAD_SOCKET=") && !strings.HasPrefix(e, "OTEL_") {
			env = append(env, e)
		}
	}
	return append(env, testbinary.NoExtraCertificates, "FAIRLEAD_SOCKET=unix://"+socket)
}

// start runs the program as a worker.
func (p program) start(t *testing.T, socket, capsule string, concurrency int) *worker {
	t.Helper()
	args := append(p.command[1:len(p.command):len(p.command)], p.work, capsule, strconv.Itoa(concurrency))
	w := &worker{t: t, cmd: exec.Command(p.command[0], args...), exited: make(chan struct{})}
	w.cmd.Env, w.cmd.Stderr, w.cmd.WaitDelay = environ(socket), &w.errs, time.Second
	out, err := w.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := testbinary.Adopt(w.cmd).Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(w.exited)
		w.read(out)
		_ = w.cmd.Wait()
	}()
	t.Cleanup(func() {
		w.kill()
		if t.Failed() {
			t.Logf("%s printed %v\nstderr:\n%s", p.name, w, w.errs.String())
		}
	})
	return w
}

func (w *worker) read(out io.Reader) {
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 4<<20)
	for lines.Scan() {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			w.t.Errorf("the program printed %.200q: %v", lines.Text(), err)
		}
		w.mu.Lock()
		w.events = append(w.events, e)
		w.mu.Unlock()
	}
}

// seen returns all lines so far.
func (w *worker) seen() []event {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.events[:len(w.events):len(w.events)]
}

// String returns what the program printed, for messages of tests.
func (w *worker) String() string {
	text, _ := json.Marshal(w.seen())
	return string(text[:min(len(text), 4000)])
}

// all returns the events of one kind so far.
func (w *worker) all(kind string) (found []event) {
	for _, e := range w.seen() {
		if e.Event == kind {
			found = append(found, e)
		}
	}
	return found
}

// await waits for n events of a kind, and returns them.
func (w *worker) await(n int, kind string) (found []event) {
	w.t.Helper()
	await(w.t, strconv.Itoa(n)+" times "+kind, func() bool {
		ended := !w.runs() // asked first, or its last events could be missed
		found = w.all(kind)
		return len(found) >= n || ended
	})
	if len(found) < n {
		w.t.Fatalf("the program ended after %d times %s, want %d", len(found), kind, n)
	}
	return found
}

func (w *worker) runs() bool {
	select {
	case <-w.exited:
		return false
	default:
		return true
	}
}

func (w *worker) signal(s syscall.Signal) {
	w.t.Helper()
	if err := w.cmd.Process.Signal(s); err != nil {
		w.t.Fatal(err)
	}
}

func (w *worker) kill() {
	_ = w.cmd.Process.Kill()
	<-w.exited
}

// stop drains the worker, and returns how many messages it handled.
func (w *worker) stop() int {
	w.t.Helper()
	w.signal(syscall.SIGTERM)
	await(w.t, "the program ends after SIGTERM", func() bool { return !w.runs() })
	if code := w.cmd.ProcessState.ExitCode(); code != 0 {
		w.t.Fatalf("exit code %d after SIGTERM, want 0", code)
	}
	last := w.seen()[len(w.seen())-1]
	if last.Event != "stopped" {
		w.t.Fatalf("the last line is %+v, want stopped", last)
	}
	return last.Handled
}
