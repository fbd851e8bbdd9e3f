package worker

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const groupPollInterval = 50 * time.Millisecond

// processGroup is the id of a command's process group, which equals the command's pid.
type processGroup int

func (g processGroup) signal(s syscall.Signal) { _ = syscall.Kill(-int(g), s) }

// terminate sends SIGTERM to the group, and waits up to grace for all its processes to exit. It then sends SIGKILL to
// any that remain, even if the command itself has exited, because they would overlap with the job's next run.
func (g processGroup) terminate(grace time.Duration) {
	g.signal(syscall.SIGTERM)
	for deadline := time.Now().Add(grace); g.isAlive() && time.Now().Before(deadline); {
		time.Sleep(groupPollInterval)
	}
	g.signal(syscall.SIGKILL)
}

// reap waits for the orphaned processes in the group, so that they do not remain as zombies. It returns at once unless
// this process inherits orphans, as a container's first process does. Call it only after waiting for the command
// itself.
func (g processGroup) reap() {
	for {
		if _, err := syscall.Wait4(-int(g), nil, 0, nil); err != nil && !errors.Is(err, syscall.EINTR) {
			return
		}
	}
}

// isAlive reports whether any process in the group is still running. It ignores zombies, because orphans are never
// reaped in a container without an init process.
func (g processGroup) isAlive() bool {
	if syscall.Kill(-int(g), 0) != nil {
		return false
	}
	if g.isLiveMember("/proc/" + strconv.Itoa(int(g)) + "/stat") {
		return true
	}
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	if slices.ContainsFunc(stats, g.isLiveMember) {
		return true
	}
	return len(stats) == 0 // without /proc, rely on the result of kill
}

// isLiveMember reports whether the /proc/PID/stat file at the path stat describes a process of this group that is not a
// zombie. In that file, the state, the parent and the group follow the parenthesised name.
func (g processGroup) isLiveMember(stat string) bool {
	text, _ := os.ReadFile(stat)
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	return len(fields) > 2 && fields[0] != "Z" && fields[2] == strconv.Itoa(int(g))
}
