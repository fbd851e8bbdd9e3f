package worker

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// ProcAttr returns process attributes that start a command in its own session. Ctrl-C then reaches only the worker,
// which lets the command finish, and the terminal cannot stop the command. The kernel also sends SIGTERM to the command
// if the worker dies, because its job will go to another worker.
func ProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGTERM}
}

// terminateOnParentDeath makes the kernel send SIGTERM to the whole group if this process dies before cancel is called.
// Pdeathsig is not enough, because it reaches only the command itself.
//
// It uses a pipe with O_ASYNC: when one end closes, the kernel signals the owner of the other end. This process holds
// both ends, and either may be closed first, so the group is set as the owner of both.
func (g processGroup) terminateOnParentDeath() (cancel func()) {
	var ends [2]int
	if unix.Pipe2(ends[:], unix.O_CLOEXEC) != nil {
		return func() {} // Pdeathsig still covers the command itself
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
