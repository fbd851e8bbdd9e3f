package command

import (
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client"
)

// An empty value is probably an unset shell variable, and must not select every dead letter.
func TestDeadLettersAreNotChangedWithAnEmptyFilter(t *testing.T) {
	s := newDevShell(t)
	s.mustRun(0, "publish", "default", "x")
	s.report(s.take(), http.StatusNoContent, "POST", "/reject", "")
	for _, command := range []string{"dead retry default --all", "dead retry default --key=", "dead purge default"} {
		for _, flag := range []string{"--reason", "--id", "--kind", "--error", "--group", "--since", "--until"} {
			s.mustRun(exitUsage, append(strings.Fields(command), flag, "")...)
		}
	}
	if out := s.mustRun(0, "dead", "list", "default"); !strings.Contains(out, "rejected") {
		t.Errorf("the dead letter is gone:\n%s", out)
	}
}

func TestThePurgePromptCountsWhatIsPurged(t *testing.T) {
	s := newDevShell(t)
	c := client.New(s.socket)
	defer c.Close()
	for _, key := range []*string{nil, new("acme")} {
		s.mustRun(0, "publish", "default", "--key", "acme", "retrying")
		s.report(s.take(), http.StatusNoContent, "POST", "/nack?delay=1h", "")
		s.mustRun(0, "publish", "default", "--key", "acme", "waiting")
		s.mustRun(0, "publish", "default", "--key", "acme", "--delay", "1h", "delayed")
		counted, err := countWaiting(t.Context(), c, "default", key)
		if err != nil {
			t.Fatal(err)
		}
		args := []string{"purge", "default"}
		if key != nil {
			args = append(args, "--key", *key)
		}
		if out := s.mustRun(0, args...); counted != 2 || !strings.HasSuffix(out, ": 2 jobs removed\n") {
			t.Errorf("%v: the prompt counts %d jobs, and the command prints %q; want 2 in both", args, counted, out)
		}
	}
}
