//go:build long

package behaviour

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const countedQueue = `
queues:
  - name: jobs
    priority_levels: 2
    default_priority: 1
    fair_share: true
    limits: {max_messages: 12}
capsules:
  - {name: main, queues: [jobs], concurrency: 20}
`

// A small workload whose every step is known is counted exactly.
func TestMetricsCountExactly(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATS(t)
	address := fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, Probes: address, YAML: countedQueue})
	for i := range 12 {
		level := fmt.Sprint(min(i/4, 1)) // four of level 0, eight of level 1
		a.Publish("jobs", "m", api.HeaderPriority, level, api.HeaderKey, "tenant-"+[]string{"loud", "loud", "loud", "calm"}[i%4])
	}
	for range 2 {
		if _, refusal := a.TryPublish("jobs", "one too many"); refusal == nil || refusal.Code != api.CodeQueueFull {
			t.Fatalf("over the limit: %v", refusal)
		}
	}
	a.AwaitMetrics(address, harness.Metrics{
		"fairlead_published_total{queue=jobs,result=stored}":     12,
		"fairlead_published_total{queue=jobs,result=queue_full}": 2,
		"fairlead_refused_total{queue=jobs,reason=max_messages}": 2,
		"fairlead_delivered_total{priority=0,queue=jobs}":        0,
		"fairlead_waiting_messages{priority=0,queue=jobs}":       4,
		"fairlead_waiting_messages{priority=1,queue=jobs}":       8,
		"fairlead_tenants{queue=jobs}":                           2,
	})

	app := a.App("main")
	held := app.Pull(4, harness.Timeout)
	for len(held) < 7 {
		held = append(held, app.Pull(7-len(held), harness.Timeout)...)
	}
	harness.Equal(t, "ack", a.SettleOne(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
	harness.Equal(t, "ack", a.SettleOne(held[1], api.Settlement{Result: api.Ack}), api.StatusOK)
	harness.Equal(t, "ack again", a.SettleOne(held[1], api.Settlement{Result: api.Ack}), api.StatusAlreadySettled)
	harness.Equal(t, "nack", a.SettleOne(held[2], api.Settlement{Result: api.Nack, Delay: "1h"}), api.StatusOK)
	harness.Equal(t, "reject", a.SettleOne(held[3], api.Settlement{Result: api.Reject, Reason: "no"}), api.StatusOK)
	harness.Equal(t, "extend", a.SettleOne(held[4], api.Settlement{Result: api.Extend, Lease: "60s"}), api.StatusOK)
	short := a.App("main")
	short.Query = "&lease=1s" // which does not end before the answer is written, wherever the agent stands still
	late := short.Pull(1, harness.Timeout)
	a.AwaitMetrics(address, harness.Metrics{"fairlead_settled_total{queue=jobs,result=expired}": 1})
	session := a.Session()
	lost := a.App("main")
	lost.Query = "&session=" + session.ID
	gone := lost.Pull(1, harness.Timeout)
	// What is lost before the agent knows that its answer was written counts as that.
	a.AwaitMetrics(address, harness.Metrics{"fairlead_delivered_total{priority=1,queue=jobs}": 5})
	session.Close()
	a.AwaitMetrics(address, harness.Metrics{"fairlead_settled_total{queue=jobs,result=session_lost}": float64(len(gone))})

	a.AwaitMetrics(address, harness.Metrics{
		"fairlead_delivered_total{priority=0,queue=jobs}":        4,
		"fairlead_delivered_total{priority=1,queue=jobs}":        5,
		"fairlead_settled_total{queue=jobs,result=ack}":          2,
		"fairlead_settled_total{queue=jobs,result=nack}":         1,
		"fairlead_settled_total{queue=jobs,result=reject}":       1,
		"fairlead_settled_total{queue=jobs,result=expired}":      1,
		"fairlead_settled_total{queue=jobs,result=session_lost}": 1,
		"fairlead_settled_total{queue=jobs,result=unwritten}":    0,
		"fairlead_dead_total{queue=jobs,reason=rejected}":        1,
		"fairlead_dead_letters{queue=jobs}":                      1,
		"fairlead_extended_total":                                1,
		"fairlead_pick_to_delivery_seconds{queue=jobs}":          9,
		"fairlead_delivery_to_settle_seconds{queue=jobs}":        6,
		"fairlead_capsule_in_flight_messages{capsule=main}":      3,
		"fairlead_in_flight_messages{priority=1,queue=jobs}":     3,
		"fairlead_waiting_messages{priority=1,queue=jobs}":       5,
		"fairlead_waiting_messages{priority=0,queue=jobs}":       0,
		"fairlead_delayed_messages{priority=0,queue=jobs}":       1,
		"fairlead_broker_connected":                              1,
		"fairlead_ready":                                         1,
		"fairlead_sample_failures_total":                         0,
		"fairlead_reloads_total{result=refused}":                 0,
	})
	all, text := a.Scrape(address)
	firsts := 0.0
	for _, d := range slices.Concat(held, late, gone) {
		if d.Attempt == 1 {
			firsts++
		}
	}
	harness.Equal(t, "first deliveries, by their waits", all["fairlead_wait_seconds{queue=jobs,tenants=noisy}"]+all["fairlead_wait_seconds{queue=jobs,tenants=quiet}"], firsts)
	if strings.Contains(text, "tenant-") {
		t.Error("a tenant is named, though metrics.top_keys is 0")
	}

	a.Reload("max_messages: 12", "max_messages: -1", "the file was not reloaded")
	a.Reload("max_messages: -1", "max_messages: 13", "reloaded")
	a.AwaitMetrics(address, harness.Metrics{"fairlead_reloads_total{result=refused}": 1, "fairlead_reloads_total{result=applied}": 1})
}
