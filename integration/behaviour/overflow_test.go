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

// tryPublishAtLevel publishes one message and returns "", or the reason for which a full queue has refused it.
func tryPublishAtLevel(a *harness.Agent, level int, key, payload string) string {
	a.T.Helper()
	_, refused := a.TryPublish("jobs", payload, api.HeaderPriority, fmt.Sprint(level), api.HeaderKey, key)
	if refused == nil {
		return ""
	}
	if refused.Code != api.CodeQueueFull || refused.Reason == "" {
		a.T.Errorf("publish: %+v, want queue_full with a reason", refused)
	}
	return refused.Reason
}

// listWaiting lists what waits, as it would be delivered by one worker.
func listWaiting(a *harness.Agent) string {
	a.T.Helper()
	var list api.PeekList
	a.Get("/v1/queues/jobs/peek?max=1000", &list)
	slices.SortFunc(list.Messages, func(m, n api.Peeked) int { return int(int64(m.Seq) - int64(n.Seq)) })
	var names []string
	for _, m := range list.Messages {
		names = append(names, *m.Data)
	}
	return strings.Join(names, " ")
}

// A full ring has room for what ranks higher than something that waits, and leaves alone what runs, also through another agent.
func TestRingMakesRoom(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 2, `
queues: [{name: jobs, priority_levels: 3, fair_share: true, limits: {max_messages: 5, overflow: ring}}]
capsules: [{name: main, queues: [jobs], concurrency: 100}]
`)
		a, b := p.At(0), p.At(1)
		for i, level := range []int{2, 2, 1, 1, 0} {
			harness.Equal(t, "there is room", tryPublishAtLevel(a, level, fmt.Sprint("t", i%2), fmt.Sprintf("%d%c", level, 'a'+i)), "")
		}
		harness.Equal(t, "a 0 comes", tryPublishAtLevel(a, 0, "t0", "x"), "")
		harness.Equal(t, "the older 2 has gone", listWaiting(a), "2b 1c 1d 0e x")
		for range 4 {
			harness.Equal(t, "more come", tryPublishAtLevel(b, 0, "t1", "y"), "")
		}
		harness.Equal(t, "five 0s wait", listWaiting(a), "x y y y y")
		harness.Equal(t, "a 2 comes", tryPublishAtLevel(a, 2, "t0", "z"), "lower_than_all")
		harness.Equal(t, "nothing has gone", listWaiting(a), "x y y y y")
		running := b.App("main").Hold(5)
		for level := range 3 {
			harness.Equal(t, "all are in flight", tryPublishAtLevel(a, level, "t1", "refused"), "max_messages")
		}
		for _, d := range running {
			harness.Equal(t, "running work was not touched", b.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
		}
	})
}
