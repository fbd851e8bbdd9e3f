package child

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// sameSignalWindow is the maximum time between two signal events that count as one, such as a signal reaching the
// witness process and then this process.
const sameSignalWindow = time.Second

// witness is an idle cat process that detects signals sent to the whole process group. It handles no signals, so its
// wait status shows which signal reached it. It reads from a pipe, and therefore exits when this process does. The zero
// value has no running process and has seen no signal.
type witness struct {
	pid   int      // 0 while no process is running
	input *os.File // the write end of the process's stdin

	lastSignal   syscall.Signal // the last signal that killed or stopped the process
	lastSignalAt time.Time
}

// start launches a new witness process. It ignores failures: without a witness, every signal is relayed to the command.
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

// sawSignal reports whether the witness also got signal s, which this process got at the time received. It restarts the
// witness to find out, because on a busy machine the signal may still be pending, and only the exit status reveals it.
func (w *witness) sawSignal(s syscall.Signal, received time.Time) bool {
	w.stop()
	w.start()
	return w.lastSignal == s && received.Sub(w.lastSignalAt) < sameSignalWindow
}

// stop closes the witness's stdin, and waits for the process to exit.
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

// recordStop records that signal s has stopped the witness. It then sends SIGCONT, because a stopped process would
// never exit.
func (w *witness) recordStop(s syscall.Signal) {
	w.lastSignal, w.lastSignalAt = s, time.Now()
	_ = syscall.Kill(w.pid, syscall.SIGCONT)
}

// recordExit marks the reaped witness as no longer running. If a signal killed it, recordExit records that signal.
func (w *witness) recordExit(status syscall.WaitStatus) {
	_ = w.input.Close()
	w.pid = 0
	if status.Signaled() {
		w.lastSignal, w.lastSignalAt = status.Signal(), time.Now()
	}
}
