package integration

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// A guard kills its process group when the test binary ends. It waits for the end of a pipe, so it also works after a timeout or
// a kill, when no cleanup runs. Being a member, it keeps the group's id from being reused.
type guard struct {
	pid  int
	pipe io.Closer
}

// children guards the processes that tests start, and their descendants.
var children guard

// startGuard guards an existing process group, or a new one if group is 0. It also kills the groups that the file list names then.
func startGuard(group int, list string) (guard, error) {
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
		return guard{}, fmt.Errorf("guard of child processes: %w", err)
	}
	go func() { _ = cmd.Wait() }() // also keeps the pipe from being collected
	return guard{cmd.Process.Pid, pipe}, nil
}

// adopt makes cmd start in the group that the guard has founded.
func (g guard) adopt(cmd *exec.Cmd) *exec.Cmd {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Setpgid, cmd.SysProcAttr.Pgid = true, g.pid
	return cmd
}

func TestAGuardKillsChildrenAndGrandchildren(t *testing.T) {
	t.Parallel()
	g, err := startGuard(0, os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	var out output
	cmd := g.adopt(exec.Command("sh", "-c", "(echo started; sleep 60; echo survived) & wait"))
	cmd.Stdout = &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the grandchild runs", patience, func() bool { return out.String() != "" })
	_ = g.pipe.Close()
	equal(t, "the child was killed", cmd.Wait() != nil, true)
	equal(t, "the grandchild's output", out.String(), "started\n")
}
