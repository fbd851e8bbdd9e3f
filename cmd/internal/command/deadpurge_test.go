package command

import (
	"errors"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

func TestThePromptNamesTheDeadLettersThatAPurgeDeletes(t *testing.T) {
	s := newDevShell(t)
	c := client.New(filepath.Join(filepath.Dir(s.socket), "admin.sock"))
	defer c.Close()
	fail := func(key string) {
		s.mustRun(0, "publish", "default", "--key", key, "x")
		s.report(s.take(), http.StatusNoContent, "POST", "/reject", "")
	}
	fail("acme")
	fail("acme")
	for _, step := range []struct {
		filter api.DeadQuery
		prompt string
		purged uint64
	}{
		{api.DeadQuery{Since: time.Unix(1, 0)}, "2 matching dead letters", 2},
		{api.DeadQuery{Key: new("acme")}, `all dead letters of tenant "acme"`, 0},
		{api.DeadQuery{}, "all dead letters", 3},
	} {
		p := deadPurge{client: c, queue: "default", filter: step.filter}
		prompt, promptErr := p.describe(t.Context())
		fail("late") // while the prompt is open
		purged, err := p.run(t.Context())
		if err = errors.Join(promptErr, err); err != nil || prompt != step.prompt || purged != step.purged {
			t.Errorf("%q deleted %d (%v), want %q and %d", prompt, purged, err, step.prompt, step.purged)
		}
	}
}
