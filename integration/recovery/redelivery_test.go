//go:build long

package recovery

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestASessionThatEndsGivesEverythingBack(t *testing.T) {
	harness.Slow(t)
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{YAML: harness.ThreeLevels})
		const n = 1000
		a.Batch("jobs", harness.BatchJobs(n, "m", harness.BatchJob{})...)
		session, holder := a.Session(), a.App("main")
		holder.Query = "&session=" + session.ID
		var held []api.Delivery
		for len(held) < n {
			got := holder.Pull(100, harness.Timeout)
			if len(got) == 0 {
				t.Fatalf("nothing came after %d of %d", len(held), n)
			}
			held = append(held, got...)
		}
		other := a.App("main")
		if got := other.Pull(1, 0); len(got) > 0 {
			t.Fatalf("%q came although everything is in flight", harness.Payloads(got))
		}
		dropped := harness.Uptime()
		harness.LogFault(t, "app crash", "a session with 1000 in flight")
		session.Close()
		first := other.Pull(1, harness.Timeout)
		if took := harness.Uptime() - dropped; len(first) != 1 || took > harness.TimeLimit(3*time.Second) || harness.IsVirtual() && took != 0 { // their leases have a minute
			t.Errorf("%d messages after %v, want the first at once", len(first), took)
		}
		other.Ack(first...)
		again := append(first, other.Take(n-1, 100)...)
		for i, d := range again {
			if want := fmt.Sprintf("m%d", i); string(d.Payload()) != want || d.Attempt != 2 {
				t.Fatalf("delivery %d is %s at attempt %d, want %s at attempt 2", i, d.Payload(), d.Attempt, want)
			}
		}
		other.WantEmpty()
		harness.CheckPromise(t, "S5 S6", len(again) == n, "%d returned at once and redelivered, each once", len(again))
		if s := a.SettleOne(held[0], api.Settlement{Result: api.Ack}); s == api.StatusOK {
			t.Errorf("an ack of the session that ended: %s", s)
		}
	})
}

func TestAKilledAgentsWorkIsRedelivered(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	const ackWait = 2 * time.Second
	yaml := `
queues: [{name: jobs, ack_wait: 2s}]
capsules: [{name: main, queues: [jobs], concurrency: 100}]
`
	a := harness.StartAgent(t, harness.Settings{ID: "first", NATS: server.URL, YAML: yaml})
	b := harness.StartAgent(t, harness.Settings{ID: "second", NATS: server.URL, YAML: yaml})
	a.Batch("jobs", harness.BatchJobs(20, "m", harness.BatchJob{})...)
	a.App("main").Hold(20)
	a.Kill()
	killed := harness.Uptime()
	got := b.App("main").Take(20, 20)
	if took := harness.Uptime() - killed; took > harness.TimeLimit(ackWait+2*time.Second) {
		t.Errorf("all 20 were back after %v, want %v or little more", took, ackWait)
	}
	texts := harness.Payloads(got)
	slices.Sort(texts)
	harness.Equal(t, "different messages", len(slices.Compact(texts)), 20)
	for _, d := range got {
		harness.Equal(t, "attempt of "+string(d.Payload()), d.Attempt, 2)
	}
}
