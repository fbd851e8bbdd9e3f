package integration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

func TestCommandsSetAndShowLocks(t *testing.T) {
	slow(t)
	t.Parallel()
	const name = "doc 17/ü"
	a := startAgent(t, settings{yaml: "queues: [{name: q}]"})
	a.must("publish", "q", "--id", "dies", "--lock", name, "--lock-limit", "3", "x")
	a.runNext(api.Settlement{Result: api.Reject})
	eventually(t, "the job is dead", patience, func() bool { return strings.Contains(a.must("dead", "list", "q"), "rejected") })
	wantText(t, a.must("dead", "list", "q"), "LOCK", name)
	wantText(t, a.must("dead", "show", "q", "--id", "dies"), "lock          "+name+" (limit 3)\n")
	a.must("dead", "retry", "q", "--all")
	wantText(t, a.must("work", "q", "--exit-when-empty", "--", "sh", "-c", "echo $FAIRLEAD_LOCK,$FAIRLEAD_LOCK_LIMIT"), name+",3")

	a.must("publish", "q", "--id", "holds", "--lock", name, "x")
	a.must("publish", "q", "--id", "waits", "--lock", name, "x")
	holder := a.app("q").hold(1)[0].Seq
	wantText(t, a.must("job", "q", "--id", "waits"), "lock        "+name+"\n", fmt.Sprintf("job %d holds the lock", holder))
	wantText(t, a.must("jobs", "q"), "LOCK", name, fmt.Sprintf("held back by lock, which job %d holds", holder))

	a.must("schedules", "set", "q", "yearly", "--cron", "@yearly", "--lock", name, "--lock-limit", "2")
	wantText(t, a.must("schedules", "show", "q", "yearly"), "lock: "+name+"\n", "lock-limit: 2\n")
}

// The clients rely on this: they send a lock without asking for the agent's version.
func TestAnOlderAgentRefusesALock(t *testing.T) {
	old := releasedAgent(t, withErasures)
	t.Parallel()
	a := startAgent(t, settings{yaml: "queues: [{name: q}]", binary: old})
	c := client.New(a.socket)
	defer c.Close()
	_, err := c.Publish(t.Context(), "q", client.Message{Lock: "doc-17"})
	wantText(t, fmt.Sprint(err), "fairlead-lock", "unknown")
	err = c.PublishBatch(t.Context(), "q", strings.NewReader(`{"data":"x","lock":"doc-17"}`), func(line client.BatchLine) error {
		wantText(t, fmt.Sprint(line.Result.Error), "lock", "unknown")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "jobs stored", a.queue("q").Waiting, 0)
}
