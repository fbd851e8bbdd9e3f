package child

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// sameSignalWindow is how long after the witness was hit a signal to this process still counts as part of the same broadcast.
const sameSignalWindow = time.Second

// witness is an idle process that handles no signal, so its status tells which one was sent to more than this process. It reads
// a pipe, and therefore ends when this process does. The zero value does not run, and has seen nothing.
type witness struct {
	pid   int      // 0 while none runs
	input *os.File // the writing end of its stdin

	lastSignal   syscall.Signal // the last signal that has killed or stopped it
	lastSignalAt time.Time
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

// sawSignal reports whether s, which this process received at the given time, also went to the witness. It ends the witness and starts
// another: only the exit status shows a signal that is still pending on a busy machine.
func (w *witness) sawSignal(s syscall.Signal, received time.Time) bool {
	w.stop()
	w.start()
	return w.lastSignal == s && received.Sub(w.lastSignalAt) < sameSignalWindow
}

// stop ends the witness, and waits for it.
func (w *witness) stop() {
	if w.pid == 0 {
		return
	}
	_ = w.input.Close()
	for {
		var status syscall.WaitStatus
		switch _, err := syscall.Wait4(w.pid, &status, syscall.WUNTRACED, nil); {
		case errors.Is(err, syscall.EINTR):
		case err == nil && !status.Exited() && !status.Signaled():
			w.recordStop(stopSignal(status))
		default:
			w.recordExit(status)
			return
		}
	}
}

// recordStop records the signal that has stopped the witness, and lets it go on: a stopped process would never exit.
func (w *witness) recordStop(s syscall.Signal) {
	w.lastSignal, w.lastSignalAt = s, time.Now()
	_ = syscall.Kill(w.pid, syscall.SIGCONT)
}

// recordExit records the exit status of a witness that was reaped.
func (w *witness) recordExit(status syscall.WaitStatus) {
	_ = w.input.Close()
	w.pid = 0
	if status.Signaled() {
		w.lastSignal, w.lastSignalAt = status.Signal(), time.Now()
	}
}
