package worker

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/fairlead/fairlead/client"
)

// TestAsAWorker is no test: the others run it as a process that handles one job, and then waits for its stdin to end.
func TestAsAWorker(t *testing.T) {
	script := os.Getenv("WORKER_SCRIPT")
	if script == "" {
		t.Skip("for other tests to run")
	}
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil { // it gets orphans, as a container's first process does
		t.Fatal(err)
	}
	r, err := New(t.Context(), []string{"sh", "-c", script}, os.Stdout, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	_ = r.Handle(context.Background(), &client.Message{})
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// startWorker runs a script that prints a number, and returns that.
func startWorker(t *testing.T, script string, change func(*exec.Cmd)) (*exec.Cmd, int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestAsAWorker$", "-test.timeout=1m")
	cmd.Env = append(os.Environ(), "WORKER_SCRIPT="+script)
	_, inErr := cmd.StdinPipe()
	out, err := cmd.StdoutPipe()
	if inErr != nil || err != nil {
		t.Fatal(inErr, err)
	}
	if change != nil {
		change(cmd)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	line, _ := bufio.NewReader(out).ReadString('\n')
	number, err := strconv.Atoi(strings.TrimSpace(line))
	if err != nil {
		t.Fatalf("the script printed %q", line)
	}
	return cmd, number
}

func TestAKilledWorkerLeavesNoGrandchild(t *testing.T) {
	// The script goes on when the worker holds the pipe that ties it, whose flags have O_ASYNC.
	worker, pid := startWorker(t, `for i in $(seq 500); do grep -qs '^flags:.*20001$' /proc/$PPID/fdinfo/* && break; sleep 0.01; done; sleep 90 & echo $$; wait`, nil)
	_ = worker.Process.Kill()
	waitFor(t, "the end of the command's group", func() bool { return !processGroup(pid).isAlive() })
}

func TestTheOrphansOfACommandAreReaped(t *testing.T) {
	_, pid := startWorker(t, `(sleep 0.1 & echo $!)`, nil)
	waitFor(t, "the end of the zombie", func() bool { return syscall.Kill(pid, 0) != nil })
}

// A background job that reads its terminal, as ssh and sudo do, would be stopped for ever.
func TestATerminalDoesNotStopACommand(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skip(err)
	}
	defer terminal.Close()
	number, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPTN)
	if err != nil || unix.IoctlSetPointerInt(int(terminal.Fd()), unix.TIOCSPTLCK, 0) != nil {
		t.Fatal("the terminal cannot be unlocked", err)
	}
	theirs, err := os.OpenFile("/dev/pts/"+strconv.Itoa(number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer theirs.Close()
	_, status := startWorker(t, `head -n 1 /dev/tty; echo $?`, func(cmd *exec.Cmd) {
		cmd.Stderr, cmd.SysProcAttr = theirs, &syscall.SysProcAttr{Setsid: true, Setctty: true, Ctty: 2}
	})
	if status == 0 {
		t.Error("the command read the worker's terminal")
	}
}
