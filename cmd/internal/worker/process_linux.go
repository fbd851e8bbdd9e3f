package worker

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// ProcAttr gives a command its own session, so that Ctrl-C reaches the worker alone, which lets it finish, and the terminal cannot stop
// it; and has the kernel end it when the worker is killed, because its message is somebody else's then.
func ProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGTERM}
}

// terminateOnParentDeath has the kernel send SIGTERM to the whole group if this process dies before untie. Pdeathsig reaches only the command itself.
//
// Closing one end of a pipe signals the owner of the other. Both ends are this process's, and either may be closed first.
func (g processGroup) terminateOnParentDeath() (cancel func()) {
	var ends [2]int
	if unix.Pipe2(ends[:], unix.O_CLOEXEC) != nil {
		return func() {} // the command itself is still tied
	}
	control := func(command, argument int) {
		for _, end := range ends {
			_, _ = unix.FcntlInt(uintptr(end), command, argument)
		}
	}
	control(unix.F_SETOWN, -int(g))
	control(unix.F_SETSIG, int(syscall.SIGTERM))
	control(unix.F_SETFL, unix.O_ASYNC)
	return func() {
		control(unix.F_SETFL, 0)
		_, _ = unix.Close(ends[0]), unix.Close(ends[1])
	}
}
