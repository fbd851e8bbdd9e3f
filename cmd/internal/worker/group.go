package worker

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const groupPollInterval = 50 * time.Millisecond

// processGroup is a command's process group, named by the command's pid.
type processGroup int

func (g processGroup) signal(s syscall.Signal) { _ = syscall.Kill(-int(g), s) }

// terminate sends SIGTERM and returns when every process is gone. It kills those that are left after grace, even if the command itself has
// exited: they would overlap the job's successor.
func (g processGroup) terminate(grace time.Duration) {
	g.signal(syscall.SIGTERM)
	for deadline := time.Now().Add(grace); g.isAlive() && time.Now().Before(deadline); {
		time.Sleep(groupPollInterval)
	}
	g.signal(syscall.SIGKILL)
}

// reap collects what the command has left behind, and returns when all of that has ended. It returns at once unless this process inherits
// orphans, as a container's first process does. Call it after the command was waited for.
func (g processGroup) reap() {
	for {
		if _, err := syscall.Wait4(-int(g), nil, 0, nil); err != nil && !errors.Is(err, syscall.EINTR) {
			return
		}
	}
}

// isAlive reports whether a process of the group is alive. Zombies do not count: in a container without an init, nobody reaps orphans.
func (g processGroup) isAlive() bool {
	if syscall.Kill(-int(g), 0) != nil {
		return false
	}
	if g.isLiveMember("/proc/" + strconv.Itoa(int(g)) + "/stat") {
		return true
	}
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, stat := range stats {
		if g.isLiveMember(stat) {
			return true
		}
	}
	return len(stats) == 0 // without /proc, the signal's answer stands
}

// isLiveMember reports whether a stat file describes a live member. After the name in parentheses come state, parent and group.
func (g processGroup) isLiveMember(stat string) bool {
	text, _ := os.ReadFile(stat)
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	return len(fields) > 2 && fields[0] != "Z" && fields[2] == strconv.Itoa(int(g))
}
