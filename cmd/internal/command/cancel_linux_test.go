package command

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client/clienttest"
)

func TestCancellingManyJobsAsksOnATerminal(t *testing.T) {
	const ofTenant = "Cancel all waiting, delayed and running jobs of tenant acme of queue default? [y/N] "
	for _, c := range []struct {
		flags, typed, asks string
		code, left         int
	}{
		{"--key acme", "n\n", ofTenant, exitFailure, 2},
		{"--key acme", "y\n", ofTenant, 0, 0},
		{"--kind mail", "\n", "Cancel all waiting, delayed and running jobs of kind mail of queue default? [y/N] ", exitFailure, 2},
		{"--key acme --yes", "n\n", "", 0, 0},
		{"--key acme --id a", "n\n", "", 0, 1},
		{"--key acme", "", "", 0, 0}, // without a terminal
	} {
		agent := clienttest.New(t)
		s := newShell(t, agent)
		for _, id := range []string{"a", "b"} {
			s.mustRun(0, "publish", "default", "x", "--key", "acme", "--kind", "mail", "--id", id)
		}
		screen := s.errs.String
		if c.typed != "" {
			screen = s.onTerminal(c.typed)
		}
		code := s.run(strings.Fields("cancel default " + c.flags)...)
		left, _ := agent.Waiting()
		if errs := screen(); code != c.code || left != c.left || !strings.HasPrefix(errs, c.asks) || c.asks == "" && errs != "" {
			t.Errorf("%s after typing %q: exit code %d, %d jobs left, %q", c.flags, c.typed, code, left, errs)
		}
	}
}
