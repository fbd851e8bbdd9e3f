package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// A WrappedApp is an app that runs under "fairlead run", in its own session. Keyboard writes to its stdin. Most methods
// expect the scripted app of the behaviour suite.
type WrappedApp struct {
	*Process
	Keyboard *os.File
}

// Await waits until the app has printed text.
func (w *WrappedApp) Await(text string) {
	w.t.Helper()
	Eventually(w.t, "the app prints "+text, Timeout, func() bool { return strings.Contains(w.Stdout.String(), text) })
}

// Agent waits until the app has started, and returns a client for the socket that the app was given.
func (w *WrappedApp) Agent() *Agent {
	w.t.Helper()
	w.Await(".sock\n")
	line, _, _ := strings.Cut(w.Stdout.String(), "\n")
	socket, ok := strings.CutPrefix(line, "started unix://")
	Equal(w.t, "stdout begins with the app's first line", ok, true)
	return NewAgent(w.t, filepath.Dir(socket), socket)
}

// Shell makes the app run a shell command, and returns its output. It fails the test if the command fails.
func (w *WrappedApp) Shell(line string) string {
	w.t.Helper()
	before := len(w.Stdout.String())
	fmt.Fprintln(w.Keyboard, line)
	Eventually(w.t, line, Timeout, func() bool { return strings.Contains(w.Stdout.String()[before:], "ran with code") })
	printed, code, _ := strings.Cut(w.Stdout.String()[before:], "\nran with code ")
	if code != "0\n" {
		w.t.Fatalf("%s: exit code %s", line, code)
	}
	return printed
}

// Exit tells the app to exit, and returns the exit code of "fairlead run".
func (w *WrappedApp) Exit() int {
	w.t.Helper()
	fmt.Fprintln(w.Keyboard, "exit")
	return w.Wait(Timeout)
}

// WantOnce checks that the app receives the signal s exactly once. It sends the signal fence afterwards: signals are
// forwarded in order, so a second s would arrive before fence.
func (w *WrappedApp) WantOnce(s, fence syscall.Signal) {
	w.t.Helper()
	w.Await("got " + unix.SignalName(s))
	w.Signal(fence)
	w.Await("got " + unix.SignalName(fence))
	w.Shell("true")
	Equal(w.t, "copies of "+unix.SignalName(s), strings.Count(w.Stdout.String(), "got "+unix.SignalName(s)), 1)
}

// Members returns the ids of the other processes in the process group of "fairlead run".
func (w *WrappedApp) Members() (pids []int) {
	folders, _ := filepath.Glob("/proc/[0-9]*")
	for _, folder := range folders {
		pid, _ := strconv.Atoi(filepath.Base(folder))
		if group, _ := syscall.Getpgid(pid); group == w.Cmd.Process.Pid && pid != group {
			pids = append(pids, pid)
		}
	}
	return pids
}
