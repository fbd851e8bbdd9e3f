//go:build long

package upgrade

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func awaitLeader(a *harness.Agent, id string) {
	a.T.Helper()
	harness.Eventually(a.T, id+" leads", harness.Timeout, func() bool {
		var status api.QueueStatus
		return a.AdminCall("GET", "/v1/queues/q", "", &status) == nil && status.Leader == id
	})
}

// The manual says to turn steps on after the upgrade. This test turns them on too early.
func TestStepsWorkUnderAnOlderLeader(t *testing.T) {
	binary := harness.ReleasedAgent(t, harness.WithEvents)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	old := harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, Binary: binary, YAML: "queues: [{name: q, priority_levels: 2}]\n"})
	awaitLeader(old, "old")
	a := harness.StartAgent(t, harness.Settings{ID: "new", NATS: server.URL, YAML: "queues: [{name: q, revision: 1, priority_levels: 2, steps: {give_way: 1ms}}]\n"})
	awaitLeader(a, "old")
	a.Submit("long", api.HeaderPriority, "1")
	d := a.App("q").Hold(1)[0]
	harness.Eventually(t, "a step is stored", harness.Timeout, func() bool { _, _, refusal := a.TryStep(d, "a", "1"); return refusal == nil })
	_, _, refusal := old.TryStep(d, "b", "1")
	harness.Equal(t, "the older agent's answer", refusal.Code, api.CodeNotFound)
	urgent := a.Submit("urgent", api.HeaderPriority, "0").Seq
	harness.Equal(t, "giving way", a.GivesWay(d), false)
	harness.Equal(t, "the place", a.JobBySeq(urgent).Place, nil)

	a.SettleOne(d, api.Settlement{Result: api.Reject})
	a.RunNext(api.Settlement{Result: api.Ack})
	a.MustRun("dead", "retry", "q", fmt.Sprint(d.Seq))
	harness.Equal(t, "headers at the older agent", len(old.RunNext(api.Settlement{Result: api.Snooze, Delay: "0s"}).Headers), 0)
	old.Stop()
	awaitLeader(a, "new")
	d = a.App("q").Hold(1)[0]
	harness.Equal(t, "the steps after the upgrade", a.Steps(d), "a=1")
	a.Submit("urgent again", api.HeaderPriority, "0")
	harness.Eventually(t, "the job gives way", harness.Timeout, func() bool { return a.GivesWay(d) })
}

func TestAnOlderLeaderDoesNotIgnoreCostBurstInSilence(t *testing.T) {
	binary := harness.ReleasedAgent(t, harness.WithEvents)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	older := harness.Settings{ID: "old", NATS: server.URL, Binary: binary, YAML: "queues: [{name: q, limits: {cost_rate: 1000/h}}]\n"}
	old := harness.StartAgent(t, older)
	awaitLeader(old, "old")
	newer := harness.Settings{ID: "new", NATS: server.URL, YAML: "queues: [{name: q, revision: 1, limits: {cost_rate: 1000/h, cost_burst: 10}}]\n"}
	a := harness.StartAgent(t, newer)
	harness.Eventually(t, "status names the older leader", harness.Timeout, func() bool { return a.HasWarning("older agent", "cost_burst has no effect") })

	old.Stop()
	awaitLeader(a, "new")
	old = harness.StartAgent(t, older)
	harness.Eventually(t, "status names the older member", harness.Timeout, func() bool { return a.HasWarning(`"cost_burst" is off`) })
	old.Stop()
	harness.Eventually(t, "the warning ends", harness.Timeout, func() bool { return !a.HasWarning("cost_burst") })
	a.Publish("q", "x")
	a.RunNext(api.Settlement{Result: api.Ack})
	a.Stop()
	old = harness.Launch(t, older)
	harness.Eventually(t, "the older agent refuses to lead", harness.Timeout, func() bool { return strings.Contains(old.Stderr.String(), `feature \"cost_burst\"`) })
	old.Kill()

	newer.YAML = strings.Replace(older.YAML, "name: q,", "name: q, revision: 2,", 1)
	a = harness.StartAgent(t, newer)
	awaitLeader(a, "new")
	a.Stop()
	awaitLeader(harness.StartAgent(t, older), "old") // without the setting, a rollback works
}
