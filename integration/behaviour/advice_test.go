//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A dev queue shares fairly, and a queue in a minimal file does not.
func TestStatusSaysWhenTenantsQueueBehindEachOther(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: fair, fair_share: true}, {name: plain}]\n"})
		for _, queue := range []string{"fair", "plain"} {
			for i := range 12 {
				a.Publish(queue, fmt.Sprint(i), "Fairlead-Key", "acme")
			}
			a.Publish(queue, "late", "Fairlead-Key", "globex")
		}
		const advice = "13 jobs of 2 tenants are waiting in order of arrival, so one tenant's backlog delays the others. Set fair_share: true"
		harness.Eventually(t, "the queue gives advice", harness.Timeout, func() bool { return strings.Contains(a.MustRun("queues", "plain"), advice) })
		for _, command := range []string{"status", "queues"} {
			if out := a.MustRun(command); !strings.Contains(out, "plain: "+advice) || strings.Count(out, "fair_share") != 1 {
				t.Errorf("%s prints\n%s", command, out)
			}
		}
		if out := a.MustRun("status", "-o", "json"); strings.Contains(out, "fair_share") {
			t.Errorf("the advice is a warning, and would raise an alert:\n%s", out)
		}
	})
}
