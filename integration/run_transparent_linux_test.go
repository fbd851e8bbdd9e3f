package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// isStopped reports whether a signal has stopped a process.
func isStopped(t *testing.T, pid int) bool {
	t.Helper()
	return strings.Contains(readText(t, fmt.Sprintf("/proc/%d/status", pid)), "State:\tT")
}

// Gunicorn adds a worker at SIGTTIN, and Sidekiq stops fetching at SIGTSTP.
func TestRunCommandPassesOnEverySignalThatAppsUse(t *testing.T) {
	t.Parallel()
	const app = `
import os, signal, sys, time
for s in sys.argv[1:]:
    signal.signal(int(s), lambda n, _: os.write(1, f"got {n}\n".encode()))
os.write(1, b"started\n")
while True:
    time.sleep(0.05)
`
	const realTime = syscall.Signal(37)
	signals := []syscall.Signal{syscall.SIGTTIN, syscall.SIGTTOU, syscall.SIGTSTP, syscall.SIGCONT, syscall.SIGWINCH, syscall.SIGALRM, syscall.SIGPWR, realTime}
	args := []string{"run", "--dev", "--", "python3", "-c", app}
	for _, s := range signals {
		args = append(args, fmt.Sprint(int(s)))
	}
	p := start(t, "fairlead run", exec.Command(fairlead, args...))
	want := "started\n"
	eventually(t, "the app starts", patience, func() bool { return p.out.String() == want })
	for _, s := range signals {
		p.signal(s)
		want += fmt.Sprintf("got %d\n", s)
		eventually(t, "the app gets "+s.String()+" once", patience, func() bool { return p.out.String() == want })
		equal(t, "the agent is stopped", isStopped(t, p.cmd.Process.Pid), false)
	}
}

func TestRunCommandStopsAtCtrlZAndContinuesInTheForeground(t *testing.T) {
	slow(t)
	t.Parallel()
	terminal, keyboard := openTerminal(t)
	// Bash goes on with its script when a job stops. It needs the terminal as its stderr to control jobs.
	const script = `exec 2>&0; set -m; "$@"; echo "job ended with $?"; fg >/dev/null; echo "job ended with $?"`
	w := wrapAppOn(t, terminal, keyboard, []string{"--ctty", "bash", "-c", script, "bash", fairlead, "run", "--dev"})
	w.agent()
	w.shell("true")
	fmt.Fprint(keyboard, "\x1a")
	w.await("job ended with 14") // 128 plus SIGSTOP or SIGTSTP
	w.shell(`$FL publish default x`)
	w.shell(`kill -USR1 $(cut -d' ' -f4 /proc/$PPID/stat)`) // signals are passed on in order, so a late SIGTSTP would come first
	w.await("got SIGUSR1")
	equal(t, "exit code of the shell", w.exit(), 0)
	wantText(t, w.out.String(), "job ended with 7")
}

func TestRunCommandSurvivesAHangupUnderNohup(t *testing.T) {
	slow(t)
	t.Parallel()
	for name, flags := range map[string][]string{"without a file": nil, "with a file": {"--config", configFile(t, "queues: [{name: default}]")}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// Unlike scriptedApp, this app has no handler, so it lives only if it inherits the ignored signal.
			const app = `kill -HUP 0 && "$0" health && echo survived && until read -r _; do :; done`
			stdin, keyboard, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer stdin.Close()
			defer keyboard.Close()
			cmd := exec.Command("setsid", append(append([]string{"nohup", fairlead, "run", "--dev"}, flags...), "--", "sh", "-c", app, fairlead)...)
			cmd.Stdin = stdin
			p := start(t, "fairlead run", cmd)
			eventually(t, "the app survives", patience, func() bool { return p.out.String() == "healthy\nsurvived\n" })
			eventually(t, "SIGHUP still reloads a file", patience, func() bool {
				p.signal(syscall.SIGHUP)
				return flags == nil || strings.Contains(p.errs.String(), "reloaded")
			})
			fmt.Fprintln(keyboard)
			equal(t, "exit code", p.wait(patience), 0)
		})
	}
}

func TestRunCommandIsFoundAsEnvFindsIt(t *testing.T) {
	slow(t)
	t.Parallel()
	dir := folder(t)
	if err := os.Mkdir(filepath.Join(dir, "bin"), 0o700); err != nil {
		t.Fatal(err)
	}
	// The script has no #! line, so the kernel refuses it, and a shell must run it.
	if err := os.WriteFile(filepath.Join(dir, "bin", "app"), []byte(`echo "ran $1"`), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"PATH=bin", fairlead, "run", "--dev", "--", "app", "here"},
		{"-u", "PATH", fairlead, "run", "--dev", "--", "echo", "ran here"},
	} {
		cmd := exec.Command("env", args...)
		cmd.Dir = dir
		p := start(t, "fairlead run", cmd)
		equal(t, "exit code with "+args[0], p.wait(patience), 0)
		equal(t, "stdout", p.out.String(), "ran here\n")
	}
}

func TestRunCommandNeedsATemporaryFolderOnlyForItsSockets(t *testing.T) {
	slow(t)
	t.Parallel()
	dir := folder(t)
	run := func(listen string) *process {
		file := configFile(t, fmt.Sprintf("nats: {embedded: {store_dir: %s}}\nlisten: {%s}\nqueues: [{name: q}]", folder(t), listen))
		return start(t, "fairlead run", exec.Command(fairlead, "run", "--config", file, "--", fairlead, "publish", "q", "x"), "TMPDIR="+dir+"/missing")
	}
	equal(t, "exit code with a socket in the file", run("socket: "+dir+"/agent.sock").wait(patience), 0)
	without := run("")
	equal(t, "exit code without one", without.wait(patience), 1)
	wantText(t, without.errs.String(), "set listen.socket")
}

func TestRunCommandSaysWhyItIsNotReady(t *testing.T) {
	slow(t)
	t.Parallel()
	file := configFile(t, "nats: {url: "+startNATS(t).url+"}\nqueues: [{name: q}]")
	_, stderr, code := command(t, nil, "run", "--config", file, "--no-setup", "--ready-timeout", "10ms", "--", "true")
	equal(t, "exit code", code, 69)
	equal(t, "the log says ready", strings.Contains(stderr, `"ready"`), false)
	_, last, _ := strings.Cut(stderr, "the command was not started")
	wantText(t, last, "fairlead setup")

	_, stderr, code = command(t, nil, "run", "--config", file, "--", "true")
	equal(t, "exit code with setup", code, 0)
	equal(t, "how often the log says ready", strings.Count(stderr, `"ready"`), 1)
}

// openTerminal returns a new pseudo-terminal, and the end into which a test types.
func openTerminal(t *testing.T) (terminal, keyboard *os.File) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err != nil || unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0) != nil {
		t.Fatal("the terminal cannot be unlocked", err)
	}
	terminal, err = os.OpenFile("/dev/pts/"+strconv.Itoa(number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	return terminal, keyboard
}
