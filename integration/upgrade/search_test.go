//go:build long

package upgrade

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The previous release would ignore a new filter, and select everything.
func TestANewFilterChangesNothingUnderAnOlderAgent(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: q, history: {max_payload: 1KiB}}]\n"}
	s.Binary = harness.ReleasedAgent(t, harness.PreviousRelease)
	older := harness.StartAgent(t, s)
	for _, result := range []api.Result{api.Ack, api.Reject} {
		older.Publish("q", "order 17")
		older.RunNext(api.Settlement{Result: result})
	}
	older.AwaitDead("q", 1)
	var status api.AgentStatus
	older.Get("/v1/status", &status)
	s.Binary = ""
	current := harness.StartAgent(t, s)

	ofLeader := []string{"jobs q --contains 4711", "jobs q --slowest 1", "jobs q --error x", "rerun q --all --contains 4711", "rerun q --all"}
	ofAgent := []string{"dead list q --contains 4711", "dead retry q --contains 4711", "dead purge q --contains 4711"}
	for a, commands := range map[*harness.Agent][]string{current: ofLeader, older: append(ofAgent, ofLeader...)} {
		for _, command := range commands {
			if out, errs, code := harness.Command(t, a, strings.Fields(command)...); code == 0 || out != "" || !strings.Contains(errs, "agent "+status.Agent) {
				t.Errorf("%s: exit code %d, %q, %q", command, code, out, errs)
			}
		}
	}
	harness.WantText(t, current.MustRun("dead", "purge", "q", "--contains", "4711"), `"purged":0`) // it needs no leader
	harness.Equal(t, "dead letters", len(older.Dead("q")), 1)
	older.App("q").WantEmpty()
}
