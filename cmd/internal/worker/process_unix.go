//go:build unix && !linux

package worker

import "syscall"

// ProcAttr returns process attributes that start a command in its own session. Ctrl-C then reaches only the worker,
// which lets the command finish, and the terminal cannot stop the command.
func ProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setsid: true}
}

// terminateOnParentDeath does nothing, because only Linux can signal a process group when this process dies.
func (processGroup) terminateOnParentDeath() (cancel func()) { return func() {} }
