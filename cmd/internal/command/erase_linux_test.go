package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client/clienttest"
)

func TestEraseAsksOnATerminal(t *testing.T) {
	const endOfInput = "\x04"
	const question = "Permanently erase tenant acme of queue default, with 3 unfinished jobs, 0 dead letters and its history? [y/N] "
	for typed, erases := range map[string]bool{"y\n": true, " YES \n": true, "n\n": false, "\n": false, "yes please\n": false, endOfInput: false} {
		t.Run(fmt.Sprintf("%q", typed), func(t *testing.T) {
			agent := clienttest.New(t)
			s := newShell(t, agent)
			for _, key := range []string{"acme", "acme", "acme", "other"} {
				agent.Put(0, key, "m")
			}
			s.mustRun(0, "pull", "default")
			code, says, left := exitFailure, "nothing was removed", "2 waiting, 1 running"
			if erases {
				code, says, left = 0, "is erased: 2 waiting, 1 running", "0 waiting"
			}
			screen := s.onTerminal(typed)
			out := s.mustRun(code, "erase", "default", "acme")
			if errs := screen(); !strings.HasPrefix(errs, question) || !strings.Contains(out+errs, says) {
				t.Errorf("stdout: %q\nstderr: %q", out, errs)
			}
			for key, want := range map[string]string{"acme": left, "other": "1 waiting"} {
				if out := s.mustRun(0, "tenant", "default", key); !strings.Contains(out, want) {
					t.Errorf("%s does not have %s:\n%s", key, want, out)
				}
			}
		})
	}
}

func TestEraseTakesNoAnswerFromAPipe(t *testing.T) {
	agent := clienttest.New(t)
	agent.Put(0, "acme", "m")
	s := newShell(t, agent)
	s.app.stdin = strings.NewReader("yes\n")
	s.mustRun(exitUsage, "erase", "default", "acme")
	if waiting, _ := agent.Waiting(); waiting != 1 || !strings.Contains(s.errs.String(), "confirm with --yes") {
		t.Errorf("%d wait after: %s", waiting, s.errs.String())
	}
}
