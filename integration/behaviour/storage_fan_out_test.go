//go:build long

package behaviour

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAJobAtItsTenantsShareCanFanOut(t *testing.T) {
	for name, c := range map[string]struct {
		path    string
		headers []string
	}{
		"jobs":         {path: publishPath},
		"events":       {path: "/v1/events/news"},
		"delayed jobs": {path: publishPath, headers: []string{api.HeaderDelay, "1h"}},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			sizes := []string{"max_bytes: 2MiB", "max_bytes: 48MiB", "delayed_bytes: 2MiB", "delayed_bytes: 48MiB"}
			q := startSharedAlone(t, append(sizes, subscribing...)...)
			q.publishBusy(1, "parent")
			parent := q.agent().App("q").Hold(1)[0]
			for q.offer(1, c.path, c.headers...) > 0 {
			}
			// Twelve payloads of 40 KB fit into 1 % of the store.
			harness.Equal(t, "the accepted children", q.offer(15, c.path, append(c.headers, api.HeaderDelivery, parent.Token)...), 12)
		})
	}
}

func TestFanOutsLeaveAnEighthOfTheStoreFree(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startSharedAlone(t, "max_bytes: 2MiB", "max_bytes: 48MiB")
		a := q.agent()
		q.publishBusy(1, "parent")
		parent := a.App("q").Hold(1)[0]
		for _, key := range []string{"first", "second", "third"} {
			for refusal := (*api.Error)(nil); refusal == nil; {
				_, refusal = a.TryPublish("q", strings.Repeat("x", 200_000), api.HeaderKey, key)
			}
		}
		for q.offer(1, publishPath) > 0 {
		}
		harness.Equal(t, "the accepted follow-ups", q.offer(12, publishPath, api.HeaderDelivery, parent.Token), 8)
		q.publishQuiet()
	})
}
