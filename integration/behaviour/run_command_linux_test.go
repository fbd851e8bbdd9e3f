//go:build long

package behaviour

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go"
	"golang.org/x/sys/unix"

	"github.com/fairlead/fairlead/integration/internal/harness"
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

// wrapApp starts the app with a pipe as its stdin. It does not wait for it.
func wrapApp(t *testing.T, flags ...string) *harness.WrappedApp {
	t.Helper()
	stdin, keyboard, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	return wrapAppOn(t, stdin, keyboard, append([]string{harness.Fairlead, "run"}, flags...))
}

func wrapAppOn(t *testing.T, stdin, keyboard *os.File, args []string) *harness.WrappedApp {
	t.Helper()
	defer stdin.Close()
	cmd := exec.Command("setsid", append(args, "--", "python3", "-c", scriptedApp)...)
	cmd.Stdin = stdin
	w := &harness.WrappedApp{Process: harness.Start(t, "fairlead run", cmd, "FL="+harness.Fairlead, "FAIRLEAD_SOCKET=/another.sock", "FAIRLEAD_ADMIN_SOCKET=/another-admin.sock"), Keyboard: keyboard}
	t.Cleanup(func() { _ = keyboard.Close() })
	return w
}

func configFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(harness.TempDir(t), "fairlead.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestRunCommandPublishesAndSettlesUntilItExits(t *testing.T) {
	harness.Parallel(t)
	for name, targets := range map[string]func(*harness.WrappedApp) []int{
		"the wrapper":   func(w *harness.WrappedApp) []int { return []int{w.Cmd.Process.Pid} },
		"the group":     func(w *harness.WrappedApp) []int { return []int{-w.Cmd.Process.Pid} },
		"every process": func(w *harness.WrappedApp) []int { return append(w.Members(), w.Cmd.Process.Pid) },
	} {
		t.Run("SIGTERM to "+name, func(t *testing.T) {
			harness.Parallel(t)
			// The drain timeout is over at once, and must not end the agent either.
			w := wrapApp(t, "--dev", "--config", configFile(t, "agent: {drain_timeout: 0s}\nqueues: [{name: q, history: 1h}]"))
			a := w.Agent()
			const curl = `curl -fsS --unix-socket "${FAIRLEAD_SOCKET#unix://}" `
			w.Shell(`$FL publish q first`)
			_, token, _ := strings.Cut(w.Shell(curl+`-X POST 'http://agent/v1/capsules/q/pull?wait=30s'`), `"token":"`)
			token, _, _ = strings.Cut(token, `"`)
			for _, pid := range targets(w) {
				if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
					t.Fatal(err)
				}
			}
			w.WantOnce(syscall.SIGTERM, syscall.SIGINT)

			harness.WantText(t, w.Shell(`$FL health`), "draining")
			w.Shell(`$FL publish q second`)
			w.Shell(curl + `-d '[{"token":"` + token + `","result":"ack"}]' http://agent/v1/settle`)
			if pulled := w.Shell(curl + `-X POST http://agent/v1/capsules/q/pull || true`); strings.Contains(pulled, "token") {
				t.Errorf("a delivery after SIGTERM: %s", pulled)
			}
			harness.Eventually(t, "the first job is done, and the second waits", harness.Timeout, func() bool {
				return len(a.ListJobs("state=done")) == 1 && a.Queue("q").Waiting == 1
			})
			harness.Equal(t, "exit code", w.Exit(), 7)
			harness.Equal(t, "processes left", len(w.Members()), 0)
			_, err := os.Stat(a.Dir)
			harness.Equal(t, "the private folder is gone", os.IsNotExist(err), true)
		})
	}
}

func TestRunCommandCountsOneCtrlCOnce(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	terminal, keyboard := openTerminal(t)
	w := wrapAppOn(t, terminal, keyboard, []string{"--ctty", harness.Fairlead, "run", "--dev"})
	w.Agent()
	w.Shell("true") // the app can read the terminal
	fmt.Fprint(keyboard, "\x03")
	w.WantOnce(syscall.SIGINT, syscall.SIGTERM)
	w.Shell(`$FL publish default late`)
	harness.Equal(t, "exit code", w.Exit(), 7)
}

func TestRunCommandGetsOtherSignalsAndSIGHUPReloads(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	file := configFile(t, fmt.Sprintf("nats: {embedded: {store_dir: %s}}\nqueues: [{name: a}]", harness.TempDir(t)))
	w := wrapApp(t, "--config", file)
	w.Agent()
	for _, s := range []syscall.Signal{syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGQUIT} {
		w.Signal(s)
		w.Await("got " + unix.SignalName(s))
	}
	if err := os.WriteFile(file, []byte(strings.Replace(harness.ReadText(t, file), "{name: a}", "{name: a}, {name: b}", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	w.Signal(syscall.SIGHUP)
	harness.Eventually(t, "the reload", harness.Timeout, func() bool { return strings.Contains(w.Stderr.String(), `"reloaded"`) })
	w.Shell(`$FL publish b x`)
	harness.Equal(t, "health", w.Shell(`$FL health`), "healthy\n")
	harness.Equal(t, "the app got SIGHUP", strings.Contains(w.Stdout.String(), "SIGHUP"), false)
}

func TestRunCommandExitCodes(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for script, want := range map[string]int{"exit 0": 0, "exit 78": 78, "kill -KILL $$": 137, "kill -PIPE $$": 141, "kill -TERM $PPID; exec sleep 60": 143} {
		stdout, stderr, code := harness.CommandWithInput(t, nil, "typed", "run", "--dev", "--", "sh", "-c", "cat; "+script)
		if code != want || stdout != "typed" {
			t.Errorf("%s: exit code %d, want %d; stdout %q, stderr %s", script, code, want, stdout, stderr)
		}
	}
	for program, want := range map[string]int{"no-such-command": 127, "/no/such/command": 127, configFile(t, ""): 126} {
		_, stderr, code := harness.Command(t, nil, "run", "--dev", "--", program)
		harness.Equal(t, "exit code of "+program, code, want)
		harness.WantText(t, stderr, program)
	}
}

func TestRunCommandNeverRunsWithoutAnAgent(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	away := fmt.Sprintf("nats://127.0.0.1:%d", harness.FreePort(t))
	for text, want := range map[string]struct {
		code int
		says string
	}{
		"nats: {}":                  {78, "has no server"},
		"nats: {url: " + away + "}": {69, "NATS cannot be reached"},
		"nats: {url: " + away + ", token_file: env:FAIRLEAD_UNSET}": {78, "FAIRLEAD_UNSET"},
	} {
		stdout, stderr, code := harness.Command(t, nil, "run", "--config", configFile(t, text+"\nqueues: [{name: q}]"), "--ready-timeout", "10ms", "--", "echo", "ran")
		if code != want.code || stdout != "" || !strings.Contains(stderr, want.says) {
			t.Errorf("%s: exit code %d, want %d; stdout %q, stderr %s", text, code, want.code, stdout, stderr)
		}
	}
}

func TestRunCommandWaitsForNATS(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	server.Kill()
	file := configFile(t, "nats: {url: "+server.URL+"}\nqueues: [{name: q}]")
	patient, interrupted := wrapApp(t, "--config", file, "--ready-timeout", "5m"), wrapApp(t, "--config", file, "--ready-timeout", "5m")
	for _, w := range []*harness.WrappedApp{patient, interrupted} {
		harness.Eventually(t, "the sockets answer", harness.Timeout, func() bool { return strings.Contains(w.Stderr.String(), `"listening"`) })
	}
	interrupted.Signal(syscall.SIGTERM)
	harness.Equal(t, "exit code after a signal", interrupted.Wait(harness.Timeout), 143)
	harness.WantText(t, interrupted.Stderr.String(), "the command was not started")
	harness.Equal(t, "what the apps printed without NATS", patient.Stdout.String()+interrupted.Stdout.String(), "")
	server.Start()
	patient.Agent()
	patient.Shell(`$FL publish q x`)
}

func TestRunCommandTwiceOnOneHostWithCredentialsFromTheEnvironment(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATSWith(t, "authorization: {user: app, password: hush-hush}", nats.UserInfo("app", "hush-hush"))
	file := configFile(t, "nats: {url: "+server.URL+", user: app, password_file: env:NATS_PASSWORD}\nqueues: [{name: q}]")
	const inner = `test "$FAIRLEAD_SOCKET" != "$OUTER" && "$FL" publish q x && "$FL" pause q && "$FL" dashboard`
	p := harness.Start(t, "fairlead run", exec.Command(harness.Fairlead, "run", "--config", file, "--", "sh", "-c",
		`OUTER=$FAIRLEAD_SOCKET exec "$FL" run --config "$0" -- sh -c "$1"`, file, inner), "NATS_PASSWORD=hush-hush", "FL="+harness.Fairlead)
	harness.Equal(t, "exit code", p.Wait(harness.Timeout), 0)
	for _, unwanted := range []string{"hush-hush", "in use", "127.0.0.1:9465"} {
		harness.Equal(t, "the output has "+unwanted, strings.Contains(p.Stdout.String()+p.Stderr.String(), unwanted), false)
	}
}

func TestRunCommandGetsSIGTERMWhenTheAgentDies(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	t.Run("killed", func(t *testing.T) {
		harness.Parallel(t)
		w := wrapApp(t, "--dev")
		w.Agent()
		w.Signal(syscall.SIGKILL)
		w.Await("got SIGTERM")
	})
	t.Run("another agent has its id", func(t *testing.T) {
		harness.Parallel(t)
		file := configFile(t, "agent: {id: twin}\nnats: {url: "+harness.StartNATS(t).URL+"}\ncoordination: {heartbeat_interval: 100ms, stale_after: 1s}\nqueues: [{name: q}]")
		first := wrapApp(t, "--config", file)
		first.Agent()
		first.Signal(syscall.SIGSTOP)
		second := wrapApp(t, "--config", file)
		second.Agent()
		first.Signal(syscall.SIGCONT)
		var loser *harness.WrappedApp
		harness.Eventually(t, "an app gets SIGTERM", harness.Timeout, func() bool {
			for _, loser = range []*harness.WrappedApp{first, second} {
				if strings.Contains(loser.Stdout.String(), "got SIGTERM") {
					return true
				}
			}
			return false
		})
		loser.Shell("true")    // the wrapper waits for it
		loser.Keyboard.Close() // the app exits with 0
		harness.Equal(t, "exit code", loser.Wait(harness.Timeout), 1)
		harness.WantText(t, loser.Stderr.String(), "the agent has failed")
	})
}

func TestRunCommandAsProcess1(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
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
	p := harness.Start(t, "process 1", exec.Command("unshare", append(namespace, harness.Fairlead, "run", "--dev", "--", "sh", "-c", script)...))
	harness.Equal(t, "exit code", p.Wait(harness.Timeout), 7)
}
