package command

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client/clienttest"
)

// Where stdout is no terminal, top prints everything once.
func TestTopIntoAPipe(t *testing.T) {
	s := newShell(t, clienttest.New(t))
	s.mustRun(0, "publish", "default", "--key", "acme", "x")
	for _, args := range [][]string{{"top"}, {"top", "--once", "--view", "leases"}} {
		out := s.mustRun(0, args...)
		if strings.Contains(out, "\x1b") || !strings.Contains(out, "agent test-1, active") || !strings.Contains(out, "QUEUE    WAITING") || !strings.Contains(out, "PEER") {
			t.Errorf("%q prints\n%s", args, out)
		}
	}
	if out := s.mustRun(0, "top", "--filter", "TEST-2"); !strings.Contains(out, "PEER") || strings.Contains(out, "QUEUE    WAITING") {
		t.Errorf("filtered:\n%s", out)
	}
}

func TestTopUsage(t *testing.T) {
	s := newShell(t, clienttest.New(t))
	for _, args := range [][]string{{"top", "--view", "nothing"}, {"top", "orders"}} {
		s.mustRun(exitUsage, args...)
	}
	newShell(t, nil).mustRun(exitUnavailable, "top")
}
