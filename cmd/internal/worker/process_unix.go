//go:build unix && !linux

package worker

import "syscall"

// ProcAttr gives a command its own session, so that Ctrl-C reaches the worker alone, which lets it finish, and the terminal cannot stop it.
func ProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setsid: true}
}

// terminateOnParentDeath does nothing: only Linux can signal a group when this process dies.
func (processGroup) terminateOnParentDeath() (cancel func()) { return func() {} }
