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
	for _, command := range []string{"dead retry default --all", "dead retry default --key=", "dead purge default", "rerun default --all"} {
		for _, flag := range []string{"--reason", "--id", "--kind", "--error", "--group", "--contains", "--since", "--until"} {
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
		q, err := readQueueToPurge(t.Context(), c, "default")
		if err != nil {
			t.Fatal(err)
		}
		counted := countWaiting(q, key)
		args := []string{"purge", "default"}
		if key != nil {
			args = append(args, "--key", *key)
		}
		if out := s.mustRun(0, args...); counted != 2 || !strings.HasSuffix(out, ": 2 jobs removed\n") {
			t.Errorf("%v: the prompt counts %d jobs, and the command prints %q; want 2 in both", args, counted, out)
		}
	}
}

func TestAPurgeSaysThatItLeavesDelayedJobs(t *testing.T) {
	s := newDevShell(t)
	s.mustRun(0, "publish", "default", "retrying")
	s.report(s.take(), http.StatusNoContent, "POST", "/nack?delay=1h", "")
	if s.mustRun(0, "purge", "default"); s.errs.String() != "" {
		t.Errorf("stderr without a delayed job: %s", s.errs.String())
	}
	s.mustRun(0, "publish", "default", "--key", "acme", "--kind", "mail", "--delay", "1h", "delayed")
	for flags, want := range map[string]string{
		"":            "queue default: 0 jobs removed\n",
		"--key acme":  "tenant acme of queue default: 0 jobs removed\n",
		"--kind mail": "kind mail of queue default: 0 jobs removed\n",
	} {
		if out := s.mustRun(0, strings.Fields("purge default "+flags)...); out != want {
			t.Errorf("%q: stdout is %q, want %q", flags, out, want)
		}
		for _, text := range []string{"delayed jobs", "fairlead delayed list default", "fairlead delayed cancel default"} {
			if !strings.Contains(s.errs.String(), text) {
				t.Errorf("%q: stderr lacks %q: %s", flags, text, s.errs.String())
			}
		}
	}
}
