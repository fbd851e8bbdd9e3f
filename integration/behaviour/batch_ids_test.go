//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// An ordinary line needs a second write if its id belongs to a cancelled job, or if finished jobs fill the queue.
// A later line of the same id must take it into account all the same.
func TestALineOfABatchSeesTheEarlierLinesOfItsID(t *testing.T) {
	cancelID := func(a *harness.Agent, id string) {
		a.Publish("q", "cancelled", api.HeaderID, id)
		a.AdminCall("POST", "/v1/queues/q/cancel", fmt.Sprintf(`{"id":%q}`, id), new(api.Cancelled))
	}
	fillQueue := func(a *harness.Agent, id string) {
		a.Publish("q", strings.Repeat("x", 6000), api.HeaderID, "finished-"+id)
		a.SettleOne(a.App("q").Hold(1)[0], api.Settlement{Result: api.Ack})
	}
	large := fmt.Sprintf(`"headers":{"padding":%q}`, strings.Repeat("x", 3000))
	for name, c := range map[string]struct {
		obstacle            func(a *harness.Agent, id string)
		first, second, runs string
	}{
		"a version after a reused id":           {cancelID, `"kind":"any"`, `"replace":true`, "second"},
		"a delayed version after a reused id":   {cancelID, `"kind":"any"`, `"replace":true,"delay":"200ms"`, "second"},
		"a unique job after a reused id":        {cancelID, `"kind":"any"`, `"dedup":"unfinished"`, "first"},
		"a version in a full queue":             {fillQueue, large, `"replace":true`, "second"},
		"a delayed version in a full queue":     {fillQueue, large, `"replace":true,"delay":"200ms"`, "second"},
		"a unique job in a full queue":          {fillQueue, large, `"dedup":"unfinished"`, "first"},
		"a delayed version after dedup none":    {fillQueue, large + `,"dedup":"none"`, `"replace":true,"delay":"200ms"`, "second"},
		"a job with dedup none after a version": {cancelID, `"replace":true`, `"dedup":"none"`, "first second"},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			a := startDistantLeader(t, "dedup_window: 1h, limits: {max_bytes: 8192}").Member
			for round := range 3 {
				id := fmt.Sprint("job-", round)
				c.obstacle(a, id)
				lines := fmt.Sprintf(`{"data":"first","id":%q,%s}`+"\n"+`{"data":"second","id":%[1]q,%[3]s}`, id, c.first, c.second)
				for _, result := range a.BatchText("q", []byte(lines)) {
					harness.Equal(t, "the error of a line", result.Error, nil)
				}
				harness.Eventually(t, "no job is delayed", harness.Timeout, func() bool { return a.Queue("q").Delayed == 0 })
				for _, d := range wantStarts(a, "after the batch", c.runs) {
					a.SettleOne(d, api.Settlement{Result: api.Ack})
				}
			}
		})
	}
}
