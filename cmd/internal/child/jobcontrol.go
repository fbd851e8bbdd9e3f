package child

import (
	"os"
	"syscall"
	"time"
)

// jobControl suspends this process when shell job control, such as Ctrl-Z, has stopped the command. This process
// catches job-control signals in order to relay them, so they do not stop it. But the shell watches only this process,
// and would otherwise wait forever.
type jobControl struct {
	stoppedBy       syscall.Signal // the signal that stopped the command; 0 while it runs
	stopRequestedAt time.Time      // when this process last received a job-control stop signal
	suspended       bool           // this process has stopped itself, and has not seen SIGCONT yet
	resumedAt       time.Time
}

// isJobControlStop reports whether s is one of the signals with which a terminal stops a process group.
func isJobControlStop(s syscall.Signal) bool {
	return s == syscall.SIGTSTP || s == syscall.SIGTTIN || s == syscall.SIGTTOU
}

// recordSignal records that this process received s, and reports whether s should be relayed. It returns false for a
// late stop signal from a suspension that was already handled, because relaying it would stop the command again.
func (j *jobControl) recordSignal(s syscall.Signal, now time.Time) (current bool) {
	switch {
	case s == syscall.SIGCONT && j.suspended:
		j.suspended, j.resumedAt = false, now
	case isJobControlStop(s) && (j.suspended || now.Sub(j.resumedAt) < sameSignalWindow):
		return false
	case isJobControlStop(s):
		j.stopRequestedAt = now
	}
	return true
}

// suspendIfCommandStopped stops this process if job control has stopped the command. Some programs handle Ctrl-Z by
// sending themselves SIGSTOP, so SIGSTOP also counts if it closely follows a job-control signal. Without a terminal, no
// shell is waiting, and the agent keeps running.
func (j *jobControl) suspendIfCommandStopped(now time.Time) {
	stopped := isJobControlStop(j.stoppedBy) || j.stoppedBy == syscall.SIGSTOP && now.Sub(j.stopRequestedAt) < sameSignalWindow
	if stopped && os.Getpid() != 1 && hasTerminal() { // process 1 cannot stop itself
		j.stoppedBy, j.suspended = 0, true
		_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
	}
}

// hasTerminal reports whether this process has a controlling terminal.
func hasTerminal() bool {
	terminal, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err == nil {
		_ = terminal.Close()
	}
	return err == nil
}
