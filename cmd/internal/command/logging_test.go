package command

import (
	"io"
	"strings"
	"syscall"
	"testing"
)

func TestAFullLogPipeHoldsUpNeitherTheAgentNorItsExit(t *testing.T) {
	t.Parallel()
	s := newShell(t, nil)
	unread, stderr := io.Pipe()
	defer unread.Close()
	s.app.stderr = stderr
	code := s.runInBackground("run", "--config", writeConfig(t, goodConfig))
	for reloads := 1; reloads <= 2; reloads++ { // each one logs a line
		s.signals <- syscall.SIGHUP
		waitFor(t, "the reload", func() bool { return strings.Count(s.agents.log(), "reload") == reloads })
	}
	s.agents.last.err = errTest // the command prints this after the agent has stopped
	close(s.agents.last.done)
	waitFor(t, "the exit", func() bool { return len(code) > 0 })
	if got := <-code; got != exitFailure {
		t.Errorf("exit code %d", got)
	}
}
