//go:build long

package behaviour

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestDeadRetryGoesOnPastATenantAtItsShare(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		const letters = 520 // more than the command retries in one call
		q := startSharedAlone(t, "dead_letter_bytes: 2MiB", "dead_letter_bytes: 16MiB")
		a, rejects := q.agent(), always(api.Settlement{Result: api.Reject})
		q.publishBusy(letters, "")
		q.work(rejects, func(map[string]int) bool { return q.tenant("busy").Dead == letters })
		q.publishQuiet()
		q.work(rejects, func(map[string]int) bool { return q.tenant("quiet").Dead == quietTries })
		q.offer(60, publishPath)
		a.MustRun("dead", "retry", "q", fmt.Sprint(a.ListJobs("key=busy&state=dead")[0].Seq)) // a retry may exceed the share, as far as a handler's publishes may
		for _, running := range a.App("q").Hold(4) {
			q.offer(8, publishPath, api.HeaderDelivery, running.Token)
		}
		_, _, code := harness.Command(t, a, "dead", "retry", "q", "--all")
		harness.Equal(t, "the exit code", code, 1)
		harness.Equal(t, "the quiet tenant's dead letters", q.tenant("quiet").Dead, 0)
		harness.Equal(t, "the busy tenant's dead letters", q.tenant("busy").Dead, letters-1)
	})
}
