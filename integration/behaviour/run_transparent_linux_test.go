//go:build long

package behaviour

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

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// isStopped reports whether a signal has stopped a process.
func isStopped(t *testing.T, pid int) bool {
	t.Helper()
	return strings.Contains(harness.ReadText(t, fmt.Sprintf("/proc/%d/status", pid)), "State:\tT")
}

// Gunicorn adds a worker at SIGTTIN, and Sidekiq stops fetching at SIGTSTP.
func TestRunCommandPassesOnEverySignalThatAppsUse(t *testing.T) {
	harness.Parallel(t)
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
	p := harness.Start(t, "fairlead run", exec.Command(harness.Fairlead, args...))
	want := "started\n"
	harness.Eventually(t, "the app starts", harness.Timeout, func() bool { return p.Stdout.String() == want })
	for _, s := range signals {
		p.Signal(s)
		want += fmt.Sprintf("got %d\n", s)
		harness.Eventually(t, "the app gets "+s.String()+" once", harness.Timeout, func() bool { return p.Stdout.String() == want })
		harness.Equal(t, "the agent is stopped", isStopped(t, p.Cmd.Process.Pid), false)
	}
}

func TestRunCommandStopsAtCtrlZAndContinuesInTheForeground(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	terminal, keyboard := openTerminal(t)
	// Bash goes on with its script when a job stops. It needs the terminal as its stderr to control jobs.
	const script = `exec 2>&0; set -m; "$@"; echo "job ended with $?"; fg >/dev/null; echo "job ended with $?"`
	w := wrapAppOn(t, terminal, keyboard, []string{"--ctty", "bash", "-c", script, "bash", harness.Fairlead, "run", "--dev"})
	w.Agent()
	w.Shell("true")
	fmt.Fprint(keyboard, "\x1a")
	w.Await("job ended with 14") // 128 plus SIGSTOP or SIGTSTP
	w.Shell(`$FL publish default x`)
	w.Shell(`kill -USR1 $(cut -d' ' -f4 /proc/$PPID/stat)`) // signals are passed on in order, so a late SIGTSTP would come first
	w.Await("got SIGUSR1")
	harness.Equal(t, "exit code of the shell", w.Exit(), 0)
	harness.WantText(t, w.Stdout.String(), "job ended with 7")
}

func TestRunCommandSurvivesAHangupUnderNohup(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for name, flags := range map[string][]string{"without a file": nil, "with a file": {"--config", configFile(t, "queues: [{name: default}]")}} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			// Unlike scriptedApp, this app has no handler, so it lives only if it inherits the ignored signal.
			const app = `kill -HUP 0 && "$0" health && echo survived && until read -r _; do :; done`
			stdin, keyboard, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer stdin.Close()
			defer keyboard.Close()
			cmd := exec.Command("setsid", append(append([]string{"nohup", harness.Fairlead, "run", "--dev"}, flags...), "--", "sh", "-c", app, harness.Fairlead)...)
			cmd.Stdin = stdin
			p := harness.Start(t, "fairlead run", cmd)
			harness.Eventually(t, "the app survives", harness.Timeout, func() bool { return p.Stdout.String() == "healthy\nsurvived\n" })
			harness.Eventually(t, "SIGHUP still reloads a file", harness.Timeout, func() bool {
				p.Signal(syscall.SIGHUP)
				return flags == nil || strings.Contains(p.Stderr.String(), "reloaded")
			})
			fmt.Fprintln(keyboard)
			harness.Equal(t, "exit code", p.Wait(harness.Timeout), 0)
		})
	}
}

func TestRunCommandIsFoundAsEnvFindsIt(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	dir := harness.TempDir(t)
	if err := os.Mkdir(filepath.Join(dir, "bin"), 0o700); err != nil {
		t.Fatal(err)
	}
	// The script has no #! line, so the kernel refuses it, and a shell must run it.
	if err := os.WriteFile(filepath.Join(dir, "bin", "app"), []byte(`echo "ran $1"`), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"PATH=bin", harness.Fairlead, "run", "--dev", "--", "app", "here"},
		{"-u", "PATH", harness.Fairlead, "run", "--dev", "--", "echo", "ran here"},
	} {
		cmd := exec.Command("env", args...)
		cmd.Dir = dir
		p := harness.Start(t, "fairlead run", cmd)
		harness.Equal(t, "exit code with "+args[0], p.Wait(harness.Timeout), 0)
		harness.Equal(t, "stdout", p.Stdout.String(), "ran here\n")
	}
}

func TestRunCommandNeedsATemporaryFolderOnlyForItsSockets(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	dir := harness.TempDir(t)
	run := func(listen string) *harness.Process {
		file := configFile(t, fmt.Sprintf("nats: {embedded: {store_dir: %s}}\nlisten: {%s}\nqueues: [{name: q}]", harness.TempDir(t), listen))
		return harness.Start(t, "fairlead run", exec.Command(harness.Fairlead, "run", "--config", file, "--", harness.Fairlead, "publish", "q", "x"), "TMPDIR="+dir+"/missing")
	}
	harness.Equal(t, "exit code with a socket in the file", run("socket: "+dir+"/agent.sock").Wait(harness.Timeout), 0)
	without := run("")
	harness.Equal(t, "exit code without one", without.Wait(harness.Timeout), 1)
	harness.WantText(t, without.Stderr.String(), "set listen.socket")
}

func TestRunCommandSaysWhyItIsNotReady(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	file := configFile(t, "nats: {url: "+harness.StartNATS(t).URL+"}\nqueues: [{name: q}]")
	_, stderr, code := harness.Command(t, nil, "run", "--config", file, "--no-setup", "--ready-timeout", "10ms", "--", "true")
	harness.Equal(t, "exit code", code, 69)
	harness.Equal(t, "the log says ready", strings.Contains(stderr, `"ready"`), false)
	_, last, _ := strings.Cut(stderr, "the command was not started")
	harness.WantText(t, last, "fairlead setup")

	_, stderr, code = harness.Command(t, nil, "run", "--config", file, "--", "true")
	harness.Equal(t, "exit code with setup", code, 0)
	harness.Equal(t, "how often the log says ready", strings.Count(stderr, `"ready"`), 1)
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

// The packaged unit passes --no-setup, whichever server the file names.
func TestAnEmbeddedServerIsSetUpDespiteNoSetup(t *testing.T) {
	harness.Parallel(t)
	file := configFile(t, "nats: {embedded: {store_dir: "+harness.TempDir(t)+"}}\nqueues: [{name: q}]")
	_, stderr, code := harness.Command(t, nil, "run", "--config", file, "--no-setup", "--", harness.Fairlead, "publish", "q", "x")
	harness.Equal(t, "exit code", code, 0)
	harness.WantText(t, stderr, "--no-setup applies only to an external NATS server")
}
