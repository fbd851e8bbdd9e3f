package command

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/fairlead/fairlead/client/clienttest"
)

// terminalWith returns a pseudo-terminal on which somebody has typed text. The function closes the terminal, and
// returns what was written to it.
func terminalWith(t *testing.T, text string) (terminal *os.File, screen func() string) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	t.Cleanup(func() { _ = keyboard.Close() })
	check(unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(int(keyboard.Fd()), unix.TIOCGPTN)
	check(err)
	terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	t.Cleanup(func() { _ = terminal.Close() })
	mode, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
	check(err)
	mode.Lflag &^= unix.ECHO
	check(unix.IoctlSetTermios(int(terminal.Fd()), unix.TCSETS, mode))
	_, err = keyboard.WriteString(text)
	check(err)
	return terminal, func() string {
		check(terminal.Close())
		shown, _ := io.ReadAll(keyboard) // the output of a closed terminal ends with an error
		return string(shown)
	}
}

// onTerminal connects stdin and stderr to a terminal on which somebody has typed text. Call the returned function after
// the command, to get what the terminal has shown.
func (s *shell) onTerminal(text string) (screen func() string) {
	s.t.Helper()
	terminal, shown := terminalWith(s.t, text)
	s.app.stdin, s.app.stderr = terminal, terminal
	return func() string {
		s.app.stdin, s.app.stderr = strings.NewReader(""), &s.errs
		return shown()
	}
}

// A script that is started on a terminal has it as stdin, even if all output goes to a file.
func TestCancelAndEraseDoNotAskIfStderrIsRedirected(t *testing.T) {
	for _, c := range []struct {
		command, says string
		code, left    int
	}{
		{"cancel default --key acme", "cancelled 1 waiting job", 0, 0},
		{"erase default acme", "confirm with --yes", exitUsage, 1},
	} {
		agent := clienttest.New(t)
		agent.Put(0, "acme", "m")
		s := newShell(t, agent)
		s.app.stdin, _ = terminalWith(t, "n\n")
		code := s.run(strings.Fields(c.command)...)
		left, _ := agent.Waiting()
		if out := s.out.String() + s.errs.String(); code != c.code || left != c.left || !strings.Contains(out, c.says) || strings.Contains(out, "[y/N]") {
			t.Errorf("%s: exit code %d, %d jobs left, %q", c.command, code, left, out)
		}
	}
}

func TestPurgesAskOnATerminal(t *testing.T) {
	for _, command := range []string{"purge default", "dead purge default"} {
		agent := clienttest.New(t)
		agent.Put(0, "acme", "m")
		s := newShell(t, agent)
		screen := s.onTerminal("n\n")
		s.mustRun(exitFailure, strings.Fields(command)...)
		left, _ := agent.Waiting()
		if shown := screen(); left != 1 || !strings.Contains(shown, "permanently? [y/N] ") {
			t.Errorf("%s: %d jobs left, %q", command, left, shown)
		}
	}
}

// In "fairlead purge default 2>&1 | tee log", only stdin is a terminal.
func TestPurgesAskOnTheTerminalOfStdin(t *testing.T) {
	for _, c := range []struct {
		command, typed, says string
		questions            int
		code, left           int
	}{
		{"purge default", "n\n", "nothing was removed", 1, exitFailure, 1},
		{"purge default", "y\n", "1 job removed", 1, 0, 0},
		{"purge default --yes", "n\n", "1 job removed", 0, 0, 0},
		{"dead purge default", "n\n", "nothing was removed", 1, exitFailure, 1},
		{"dead purge default", "y\n", "no such call", 1, exitFailure, 1}, // the fake has no dead letters, but the request is sent
		{"dead purge default --yes", "n\n", "no such call", 0, exitFailure, 1},
	} {
		agent := clienttest.New(t)
		agent.Put(0, "acme", "m")
		s := newShell(t, agent)
		terminal, screen := terminalWith(t, c.typed)
		s.app.stdin = terminal
		code := s.run(strings.Fields(c.command)...)
		left, _ := agent.Waiting()
		out, shown := s.out.String()+s.errs.String(), screen()
		if code != c.code || left != c.left || !strings.Contains(out, c.says) || strings.Contains(out, "[y/N]") || strings.Count(shown, "permanently? [y/N] ") != c.questions {
			t.Errorf("%s, answered with %q: exit code %d, %d jobs left, output %q, terminal %q", c.command, c.typed, code, left, out, shown)
		}
	}
}

func TestRerunAllShowsTheCountAndAsks(t *testing.T) {
	for typed, copies := range map[string]int{"n\n": 0, "y\n": 2} {
		s, agent := shellWithDoneJobs(t, 10)
		screen := s.onTerminal(typed)
		s.run("rerun", "default", "--all", "--contains", "order 1")
		waiting, _ := agent.Waiting()
		if shown := screen(); waiting != copies || !strings.Contains(shown, "Rerun 2 done jobs of queue default? [y/N] ") {
			t.Errorf("%q: %d copies, %q", typed, waiting, shown)
		}
	}
}

func TestASearchInDeadLettersShowsTheCountAndAsks(t *testing.T) {
	s := newDevShell(t)
	for _, payload := range []string{"order 4711", "order 47110", "order 17"} {
		s.mustRun(0, "publish", "default", payload)
		s.report(s.take(), http.StatusNoContent, "POST", "/reject", "")
	}
	for _, verb := range []string{"retry", "purge"} {
		screen := s.onTerminal("n\n")
		s.mustRun(exitFailure, "dead", verb, "default", "--contains", "4711")
		if shown := screen(); !strings.Contains(shown, " 2 matching dead letters of queue default") {
			t.Errorf("%s asks %q", verb, shown)
		}
	}
	for _, c := range [][3]string{{"retry", "4711", "retrying 2 matching"}, {"purge", "order", "deleting 1 matching"}} {
		if s.mustRun(0, "dead", c[0], "default", "--contains", c[1]); !strings.Contains(s.errs.String(), c[2]) {
			t.Errorf("%s in a script says %q", c[0], s.errs.String())
		}
	}
}
