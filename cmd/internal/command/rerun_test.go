package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client/clienttest"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestRerunCopiesEachJobOnceAndGoesOnAfterARefusal(t *testing.T) {
	agent := clienttest.New(t)
	agent.KeptPayload = 3
	s := newShell(t, agent)
	for _, payload := range []string{"too long", "may"} {
		s.mustRun(0, "publish", "default", "--id", payload, payload)
	}
	s.mustRun(0, "pull", "default", "--max", "2", "--ack")
	expect.Equal(t, "the output", s.mustRun(exitFailure, "rerun", "default", "1", "2", "2"), "job 2 runs again as job 3\n")
	if errs := s.errs.String(); !strings.Contains(errs, "8 bytes") || !strings.Contains(errs, "1 of 2 jobs") {
		t.Errorf("the errors: %s", errs)
	}
	expect.Equal(t, "by id", s.mustRun(0, "rerun", "default", "--id", "may"), "job 2 runs again as job 4\n")
	for seq, want := range map[int]string{1: "no payload", 2: "may", 4: "may"} {
		if shown := s.mustRun(0, "job", "default", fmt.Sprint(seq), "--payload"); !strings.Contains(shown[strings.Index(shown, "enqueued"):], want) {
			t.Errorf("job %d lacks %q: %s", seq, want, shown)
		}
	}
	expect.Equal(t, "ended jobs", strings.Count(s.mustRun(0, "jobs", "default", "--since", "1h"), "\n"), 3)
	s.mustRun(2, "rerun", "default")
	s.mustRun(2, "rerun", "default", "2", "--id", "may")
}
