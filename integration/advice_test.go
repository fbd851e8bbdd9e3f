package integration

import (
	"fmt"
	"strings"
	"testing"
)

// A dev queue shares fairly, and a queue in a minimal file does not.
func TestStatusSaysWhenTenantsQueueBehindEachOther(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		a := startAgent(t, settings{nats: startNATS(t).url, yaml: "queues: [{name: fair, fair_share: true}, {name: plain}]\n"})
		for _, queue := range []string{"fair", "plain"} {
			for i := range 12 {
				a.publish(queue, fmt.Sprint(i), "Fairlead-Key", "acme")
			}
			a.publish(queue, "late", "Fairlead-Key", "globex")
		}
		const advice = "13 jobs of 2 tenants are waiting in order of arrival, so one tenant's backlog delays the others. Set fair_share: true"
		eventually(t, "the queue gives advice", patience, func() bool { return strings.Contains(a.must("queues", "plain"), advice) })
		for _, command := range []string{"status", "queues"} {
			if out := a.must(command); !strings.Contains(out, "plain: "+advice) || strings.Count(out, "fair_share") != 1 {
				t.Errorf("%s prints\n%s", command, out)
			}
		}
		if out := a.must("status", "-o", "json"); strings.Contains(out, "fair_share") {
			t.Errorf("the advice is a warning, and would raise an alert:\n%s", out)
		}
	})
}
