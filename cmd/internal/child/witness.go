package child

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// sameSignal is how long after the witness's death a signal to this process still counts as part of the same broadcast.
const sameSignal = time.Second

// witness is an idle process that handles no signal, so its exit status tells which one was sent to more than this process. It reads
// a pipe, and therefore ends when this process does. The zero value does not run, and has seen nothing.
type witness struct {
	pid   int      // 0 while none runs
	input *os.File // the writing end of its stdin

	killedBy syscall.Signal
	killedAt time.Time
}

// start runs a new witness if it can. Without one, every signal is passed on.
func (w *witness) start() {
	path, err := exec.LookPath("cat")
	if err != nil {
		path = "/bin/cat"
	}
	stdin, input, err := os.Pipe()
	if err != nil {
		return
	}
	defer stdin.Close()
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err == nil {
		defer null.Close()
		w.pid, err = syscall.ForkExec(path, []string{"cat"}, &syscall.ProcAttr{Dir: "/", Files: []uintptr{stdin.Fd(), null.Fd(), null.Fd()}})
	}
	if err != nil {
		_ = input.Close()
		return
	}
	w.input = input
}

// saw reports whether s, which this process received at the given time, also went to the witness. It ends the witness and starts
// another: only the exit status shows a signal that is still pending on a busy machine.
func (w *witness) saw(s syscall.Signal, received time.Time) bool {
	w.stop()
	w.start()
	return w.killedBy == s && received.Sub(w.killedAt) < sameSignal
}

// stop ends the witness, and waits for it.
func (w *witness) stop() {
	if w.pid == 0 {
		return
	}
	_ = w.input.Close()
	_ = syscall.Kill(w.pid, syscall.SIGCONT) // a stopped process would never exit
	var status syscall.WaitStatus
	for {
		if _, err := syscall.Wait4(w.pid, &status, 0, nil); !errors.Is(err, syscall.EINTR) {
			break
		}
	}
	w.ended(status)
}

// ended records the exit status of a witness that was reaped.
func (w *witness) ended(status syscall.WaitStatus) {
	_ = w.input.Close()
	w.pid = 0
	if status.Signaled() {
		w.killedBy, w.killedAt = status.Signal(), time.Now()
	}
}
