//go:build long

package upgrade

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

func TestOlderAgentsNeverIgnoreADeadLetterFilter(t *testing.T) {
	longtest.Only(t)
	harness.Parallel(t)
	for _, commit := range []string{harness.BeforeJournal, harness.JournalV1, harness.WithJobTable, harness.WithErasures} { // later releases have the filters
		t.Run(commit, func(t *testing.T) {
			harness.Parallel(t)
			a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: harness.RepairQueue, Binary: harness.ReleasedAgent(t, commit)})
			a.Publish("q", "x")
			a.RunNext(api.Settlement{Result: api.Reject, Reason: "down"})
			a.AwaitDead("q", 1)
			refused := func(args ...string) {
				_, stderr, code := harness.Command(t, a, append([]string{"dead"}, args...)...)
				harness.Equal(t, fmt.Sprintf("the exit code of %q", args), code, 1)
				harness.WantText(t, stderr, "the agent runs an older version")
			}
			refused("summary", "q")
			for _, filter := range [][2]string{{"--error", "other"}, {"--since", "0s"}, {"--until", "1h"}, {"--group", "0123456789abcdef"}} {
				for _, verb := range []string{"list", "retry", "purge"} {
					refused(verb, "q", filter[0], filter[1])
				}
			}
			refused("purge", "q", "--kind", "other")
			refused("purge", "q", "--reason", "evicted")
			refused("purge", "q", "--id", "other")
			harness.WantText(t, a.MustRun("dead", "purge", "q"), `{"purged":1}`)
		})
	}
}
