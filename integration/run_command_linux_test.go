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

	"github.com/nats-io/nats.go"
	"golang.org/x/sys/unix"
)

// scriptedApp prints each signal that it gets, and runs each line of its stdin in a shell. At the line "exit" it exits with 7.
const scriptedApp = `
import os, signal, subprocess, sys
for s in signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT, signal.SIGUSR1, signal.SIGUSR2:
    signal.signal(s, lambda n, _: os.write(1, f"got {signal.Signals(n).name}\n".encode()))
os.write(1, f"started {os.environ['FAIRLEAD_SOCKET']}\n".encode())
for line in sys.stdin:
    if line == "exit\n":
        sys.exit(7)
    code = subprocess.run(line, shell=True, stdin=subprocess.DEVNULL).returncode
    os.write(1, f"\nran with code {code}\n".encode())
`

// A wrappedApp is scriptedApp under "fairlead run", in a session of its own.
type wrappedApp struct {
	*process
	keyboard *os.File
}

// wrapApp starts the app with a pipe as its stdin. It does not wait for it.
func wrapApp(t *testing.T, flags ...string) *wrappedApp {
	t.Helper()
	stdin, keyboard, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	return wrapAppOn(t, stdin, keyboard, append([]string{fairlead, "run"}, flags...))
}

func wrapAppOn(t *testing.T, stdin, keyboard *os.File, args []string) *wrappedApp {
	t.Helper()
	defer stdin.Close()
	cmd := exec.Command("setsid", append(args, "--", "python3", "-c", scriptedApp)...)
	cmd.Stdin = stdin
	w := &wrappedApp{start(t, "fairlead run", cmd, "FL="+fairlead, "FAIRLEAD_SOCKET=/another.sock", "FAIRLEAD_ADMIN_SOCKET=/another-admin.sock"), keyboard}
	t.Cleanup(func() { _ = keyboard.Close() })
	return w
}

func (w *wrappedApp) await(text string) {
	w.t.Helper()
	eventually(w.t, "the app prints "+text, patience, func() bool { return strings.Contains(w.out.String(), text) })
}

// agent waits until the app has started, and returns the agent that it was told of.
func (w *wrappedApp) agent() *agent {
	w.t.Helper()
	w.await(".sock\n")
	line, _, _ := strings.Cut(w.out.String(), "\n")
	socket, ok := strings.CutPrefix(line, "started unix://")
	equal(w.t, "stdout begins with the app's first line", ok, true)
	return newAgent(w.t, filepath.Dir(socket), socket)
}

// shell has the app run a line that must succeed, and returns what it printed.
func (w *wrappedApp) shell(line string) string {
	w.t.Helper()
	before := len(w.out.String())
	fmt.Fprintln(w.keyboard, line)
	eventually(w.t, line, patience, func() bool { return strings.Contains(w.out.String()[before:], "ran with code") })
	printed, code, _ := strings.Cut(w.out.String()[before:], "\nran with code ")
	if code != "0\n" {
		w.t.Fatalf("%s: exit code %s", line, code)
	}
	return printed
}

func (w *wrappedApp) exit() int {
	w.t.Helper()
	fmt.Fprintln(w.keyboard, "exit")
	return w.wait(patience)
}

// wantOnce checks that the app gets a signal exactly once. Signals are passed on in order, so a second copy would come before the fence.
func (w *wrappedApp) wantOnce(s, fence syscall.Signal) {
	w.t.Helper()
	w.await("got " + unix.SignalName(s))
	w.signal(fence)
	w.await("got " + unix.SignalName(fence))
	w.shell("true")
	equal(w.t, "copies of "+unix.SignalName(s), strings.Count(w.out.String(), "got "+unix.SignalName(s)), 1)
}

// members lists the other processes in the wrapper's group.
func (w *wrappedApp) members() (pids []int) {
	folders, _ := filepath.Glob("/proc/[0-9]*")
	for _, folder := range folders {
		pid, _ := strconv.Atoi(filepath.Base(folder))
		if group, _ := syscall.Getpgid(pid); group == w.cmd.Process.Pid && pid != group {
			pids = append(pids, pid)
		}
	}
	return pids
}

func configFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(folder(t), "fairlead.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestRunCommandPublishesAndSettlesUntilItExits(t *testing.T) {
	t.Parallel()
	for name, targets := range map[string]func(*wrappedApp) []int{
		"the wrapper":   func(w *wrappedApp) []int { return []int{w.cmd.Process.Pid} },
		"the group":     func(w *wrappedApp) []int { return []int{-w.cmd.Process.Pid} },
		"every process": func(w *wrappedApp) []int { return append(w.members(), w.cmd.Process.Pid) },
	} {
		t.Run("SIGTERM to "+name, func(t *testing.T) {
			t.Parallel()
			// The drain timeout is over at once, and must not end the agent either.
			w := wrapApp(t, "--dev", "--config", configFile(t, "agent: {drain_timeout: 0s}\nqueues: [{name: q, history: 1h}]"))
			a := w.agent()
			const curl = `curl -fsS --unix-socket "${FAIRLEAD_SOCKET#unix://}" `
			w.shell(`$FL publish q first`)
			_, token, _ := strings.Cut(w.shell(curl+`-X POST 'http://agent/v1/capsules/q/pull?wait=30s'`), `"token":"`)
			token, _, _ = strings.Cut(token, `"`)
			for _, pid := range targets(w) {
				if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
					t.Fatal(err)
				}
			}
			w.wantOnce(syscall.SIGTERM, syscall.SIGINT)

			wantText(t, w.shell(`$FL health`), "draining")
			w.shell(`$FL publish q second`)
			w.shell(curl + `-d '[{"token":"` + token + `","result":"ack"}]' http://agent/v1/settle`)
			if pulled := w.shell(curl + `-X POST http://agent/v1/capsules/q/pull || true`); strings.Contains(pulled, "token") {
				t.Errorf("a delivery after SIGTERM: %s", pulled)
			}
			eventually(t, "the first job is done, and the second waits", patience, func() bool {
				return len(a.listJobs("state=done")) == 1 && a.queue("q").Waiting == 1
			})
			equal(t, "exit code", w.exit(), 7)
			equal(t, "processes left", len(w.members()), 0)
			_, err := os.Stat(a.dir)
			equal(t, "the private folder is gone", os.IsNotExist(err), true)
		})
	}
}

func TestRunCommandCountsOneCtrlCOnce(t *testing.T) {
	slow(t)
	t.Parallel()
	terminal, keyboard := openTerminal(t)
	w := wrapAppOn(t, terminal, keyboard, []string{"--ctty", fairlead, "run", "--dev"})
	w.agent()
	w.shell("true") // the app can read the terminal
	fmt.Fprint(keyboard, "\x03")
	w.wantOnce(syscall.SIGINT, syscall.SIGTERM)
	w.shell(`$FL publish default late`)
	equal(t, "exit code", w.exit(), 7)
}

func TestRunCommandGetsOtherSignalsAndSIGHUPReloads(t *testing.T) {
	slow(t)
	t.Parallel()
	file := configFile(t, fmt.Sprintf("nats: {embedded: {store_dir: %s}}\nqueues: [{name: a}]", folder(t)))
	w := wrapApp(t, "--config", file)
	w.agent()
	for _, s := range []syscall.Signal{syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGQUIT} {
		w.signal(s)
		w.await("got " + unix.SignalName(s))
	}
	if err := os.WriteFile(file, []byte(strings.Replace(readText(t, file), "{name: a}", "{name: a}, {name: b}", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	w.signal(syscall.SIGHUP)
	eventually(t, "the reload", patience, func() bool { return strings.Contains(w.errs.String(), `"reloaded"`) })
	w.shell(`$FL publish b x`)
	equal(t, "health", w.shell(`$FL health`), "healthy\n")
	equal(t, "the app got SIGHUP", strings.Contains(w.out.String(), "SIGHUP"), false)
}

func TestRunCommandExitCodes(t *testing.T) {
	slow(t)
	t.Parallel()
	for script, want := range map[string]int{"exit 0": 0, "exit 78": 78, "kill -KILL $$": 137, "kill -PIPE $$": 141, "kill -TERM $PPID; exec sleep 60": 143} {
		stdout, stderr, code := commandWithInput(t, nil, "typed", "run", "--dev", "--", "sh", "-c", "cat; "+script)
		if code != want || stdout != "typed" {
			t.Errorf("%s: exit code %d, want %d; stdout %q, stderr %s", script, code, want, stdout, stderr)
		}
	}
	for program, want := range map[string]int{"no-such-command": 127, "/no/such/command": 127, configFile(t, ""): 126} {
		_, stderr, code := command(t, nil, "run", "--dev", "--", program)
		equal(t, "exit code of "+program, code, want)
		wantText(t, stderr, program)
	}
}

func TestRunCommandNeverRunsWithoutAnAgent(t *testing.T) {
	slow(t)
	t.Parallel()
	away := fmt.Sprintf("nats://127.0.0.1:%d", freePort(t))
	for text, want := range map[string]struct {
		code int
		says string
	}{
		"nats: {}":                  {78, "has no server"},
		"nats: {url: " + away + "}": {69, "NATS cannot be reached"},
		"nats: {url: " + away + ", token_file: env:FAIRLEAD_UNSET}": {78, "FAIRLEAD_UNSET"},
	} {
		stdout, stderr, code := command(t, nil, "run", "--config", configFile(t, text+"\nqueues: [{name: q}]"), "--ready-timeout", "10ms", "--", "echo", "ran")
		if code != want.code || stdout != "" || !strings.Contains(stderr, want.says) {
			t.Errorf("%s: exit code %d, want %d; stdout %q, stderr %s", text, code, want.code, stdout, stderr)
		}
	}
}

func TestRunCommandWaitsForNATS(t *testing.T) {
	slow(t)
	t.Parallel()
	server := startNATS(t)
	server.kill()
	file := configFile(t, "nats: {url: "+server.url+"}\nqueues: [{name: q}]")
	patient, interrupted := wrapApp(t, "--config", file, "--ready-timeout", "5m"), wrapApp(t, "--config", file, "--ready-timeout", "5m")
	for _, w := range []*wrappedApp{patient, interrupted} {
		eventually(t, "the sockets answer", patience, func() bool { return strings.Contains(w.errs.String(), `"listening"`) })
	}
	interrupted.signal(syscall.SIGTERM)
	equal(t, "exit code after a signal", interrupted.wait(patience), 143)
	wantText(t, interrupted.errs.String(), "the command was not started")
	equal(t, "what the apps printed without NATS", patient.out.String()+interrupted.out.String(), "")
	server.start()
	patient.agent()
	patient.shell(`$FL publish q x`)
}

func TestRunCommandTwiceOnOneHostWithCredentialsFromTheEnvironment(t *testing.T) {
	slow(t)
	t.Parallel()
	server := startNATSWith(t, "authorization: {user: app, password: hush-hush}", nats.UserInfo("app", "hush-hush"))
	file := configFile(t, "nats: {url: "+server.url+", user: app, password_file: env:NATS_PASSWORD}\nqueues: [{name: q}]")
	const inner = `test "$FAIRLEAD_SOCKET" != "$OUTER" && "$FL" publish q x && "$FL" pause q && "$FL" dashboard`
	p := start(t, "fairlead run", exec.Command(fairlead, "run", "--config", file, "--", "sh", "-c",
		`OUTER=$FAIRLEAD_SOCKET exec "$FL" run --config "$0" -- sh -c "$1"`, file, inner), "NATS_PASSWORD=hush-hush", "FL="+fairlead)
	equal(t, "exit code", p.wait(patience), 0)
	for _, unwanted := range []string{"hush-hush", "in use", "127.0.0.1:9465"} {
		equal(t, "the output has "+unwanted, strings.Contains(p.out.String()+p.errs.String(), unwanted), false)
	}
}

func TestRunCommandGetsSIGTERMWhenTheAgentDies(t *testing.T) {
	slow(t)
	t.Parallel()
	t.Run("killed", func(t *testing.T) {
		t.Parallel()
		w := wrapApp(t, "--dev")
		w.agent()
		w.signal(syscall.SIGKILL)
		w.await("got SIGTERM")
	})
	t.Run("another agent has its id", func(t *testing.T) {
		t.Parallel()
		file := configFile(t, "agent: {id: twin}\nnats: {url: "+startNATS(t).url+"}\ncoordination: {heartbeat_interval: 100ms, stale_after: 1s}\nqueues: [{name: q}]")
		first := wrapApp(t, "--config", file)
		first.agent()
		first.signal(syscall.SIGSTOP)
		second := wrapApp(t, "--config", file)
		second.agent()
		first.signal(syscall.SIGCONT)
		var loser *wrappedApp
		eventually(t, "an app gets SIGTERM", patience, func() bool {
			for _, loser = range []*wrappedApp{first, second} {
				if strings.Contains(loser.out.String(), "got SIGTERM") {
					return true
				}
			}
			return false
		})
		loser.shell("true")    // the wrapper waits for it
		loser.keyboard.Close() // the app exits with 0
		equal(t, "exit code", loser.wait(patience), 1)
		wantText(t, loser.errs.String(), "the agent has failed")
	})
}

func TestRunCommandAsProcess1(t *testing.T) {
	slow(t)
	t.Parallel()
	namespace := []string{"--map-root-user", "--pid", "--kill-child"}
	if out, err := exec.Command("unshare", append(namespace, "true")...).CombinedOutput(); err != nil && os.Getenv("CI") == "" {
		t.Skipf("no PID namespace: %v: %s", err, out)
	}
	// A zombie still takes signals, so the loop ends only when the orphan has been reaped.
	const script = `test $PPID = 1 || exit 1
orphan=$(sleep 600 >/dev/null & echo $!)
kill $orphan
while kill -0 $orphan 2>/dev/null; do sleep 0.01; done
trap 'exit 7' TERM
kill 1
while :; do sleep 0.01; done`
	p := start(t, "process 1", exec.Command("unshare", append(namespace, fairlead, "run", "--dev", "--", "sh", "-c", script)...))
	equal(t, "exit code", p.wait(patience), 7)
}
