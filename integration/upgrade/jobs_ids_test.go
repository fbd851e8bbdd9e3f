//go:build long

package upgrade

import (
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestJobCallsUnderAReleasedLeader(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := &harness.TrackedQueue{T: t, Server: harness.StartNATS(t), YAML: "queues: [{name: q}]\n"}
	q.Leader = harness.StartAgent(t, harness.Settings{ID: "old", NATS: q.Server.URL, YAML: q.YAML, Binary: harness.ReleasedAgent(t, harness.JournalV1)})
	q.StartMember()
	a := q.Member
	a.Submit("dead")
	a.RunNext(api.Settlement{Result: api.Reject})
	a.AwaitDead("q", 1)
	a.Submit("x", api.HeaderDelay, "1h")
	a.Submit("x")
	harness.Equal(t, "a duplicate", a.Submit("x").Duplicate, true)
	a.WantJobCallError("GET", harness.JobsPath+"?id=x", "", api.CodeBroker, "older version")
	harness.Equal(t, "cancel", a.MustRun("cancel", "q", "--id", "x", "--key", "acme"), "cancelled 2 waiting jobs and 0 running\n")
	harness.Equal(t, "delayed jobs at the old agent", q.Leader.Queue("q").Delayed, 0)
	a.MustRun("dead", "retry", "q", "--id", "dead")
	q.Leader.Stop()
	q.StartLeader()
	harness.Equal(t, "after the upgrade", a.States(""), "dead:waiting")
}
