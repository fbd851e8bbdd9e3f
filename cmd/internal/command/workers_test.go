package command

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestWorkersShowsTheJobOfAScheduleThatWasRun(t *testing.T) {
	agent := clienttest.New(t)
	s := newShell(t, agent)
	s.mustRun(0, "publish", "default", "first")
	s.mustRun(0, "schedules", "set", "default", "sync", "--key", "a&b", "--every", "5m", "--kind", "import")
	s.mustRun(0, "schedules", "run", "default", "sync", "--key", "a&b")
	c := client.New(agent.Socket)
	defer c.Close()
	session, err := c.Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	pulled, err := c.Pull(t.Context(), client.PullRequest{Capsule: "default", Max: 2, Session: session.ID, Slots: 4})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Settle(t.Context(), []api.Settlement{{Token: pulled.Deliveries[0].Token, Result: api.Ack}}); err != nil {
		t.Fatal(err)
	}
	shown := strings.Join(strings.Fields(s.mustRun(0, "workers")), " ")
	for _, want := range []string{fmt.Sprint(os.Getpid(), " 4 1 1 0"), "a&b sync@", "import"} {
		if !strings.Contains(shown, want) {
			t.Errorf("%q lacks %q", shown, want)
		}
	}
}

func TestWorkersPrintsNoControlCharacters(t *testing.T) {
	var out strings.Builder
	printWorkers(&out, &api.WorkerList{Workers: []api.Worker{{Host: "a\x1b[2J", Running: 3, Jobs: []api.WorkerJob{{ID: "\x1b", Revoked: api.RevokedCancelled}}}}})
	if shown := out.String(); strings.Contains(shown, "\x1b") || !strings.Contains(shown, "cancelled") || !strings.Contains(shown, "not shown: 2") {
		t.Errorf("%q", shown)
	}
}
