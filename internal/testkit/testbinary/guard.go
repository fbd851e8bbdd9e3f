package testbinary

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"syscall"
)

// A Guard is a helper process that kills its process group when the test binary exits. It waits for a pipe to close, so
// it also works after a timeout or a kill, when no cleanup runs. Because it belongs to the group, the group's id cannot
// be reused.
type Guard struct {
	pid  int
	pipe io.Closer
}

// children returns the shared Guard for the processes that tests start, and their descendants. It starts the guard on
// first use.
var children = sync.OnceValues(func() (Guard, error) { return StartGuard(0, os.DevNull) })

// Adopt makes cmd and its descendants die with the test binary, and calls [DependOnModule]. If either cannot be
// arranged, cmd fails to start.
func Adopt(cmd *exec.Cmd) *exec.Cmd {
	g, err := children()
	if err == nil {
		err = DependOnModule()
	}
	if err != nil {
		cmd.Err = err
		return cmd
	}
	return g.adopt(cmd)
}

// StartGuard starts a Guard in an existing process group, or in a new one if group is 0. list is the path of a file
// with the ids of further groups to kill, which the guard reads when the test binary exits.
func StartGuard(group int, list string) (Guard, error) {
	// An orphaned group with a stopped member gets SIGHUP, which the guard must outlive.
	const script = `trap '' HUP INT; read -r _
for group in $(cat "$1"); do [ "$group" -gt 1 ] && kill -s KILL -- "-$group"; done
kill -s KILL 0`
	cmd := exec.Command("sh", "-c", script, "guard", list)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	pipe, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return Guard{}, fmt.Errorf("testbinary: guard of child processes: %w", err)
	}
	go func() { _ = cmd.Wait() }() // also keeps the pipe from being collected
	return Guard{cmd.Process.Pid, pipe}, nil
}

// adopt makes cmd start in the guard's process group. The guard must have created that group.
func (g Guard) adopt(cmd *exec.Cmd) *exec.Cmd {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Setpgid, cmd.SysProcAttr.Pgid = true, g.pid
	return cmd
}
