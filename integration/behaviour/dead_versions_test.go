//go:build long

package behaviour

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestTheRetryOfAVersionIsNoNewerThanItsOriginal(t *testing.T) {
	for name, delay := range map[string][]string{"at once": nil, "delayed": {api.HeaderDelay, "1s"}} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: q, dedup_window: 1s}]"})
			die := func(payload string, headers ...string) string {
				time.Sleep(2 * time.Second)
				a.Publish("q", payload, append(headers, api.HeaderID, "x")...)
				return fmt.Sprint(a.RunNext(api.Settlement{Result: api.Reject}).Seq)
			}
			replaced, version, later := die("replaced"), die("version", append(delay, api.HeaderReplace, "true")...), die("later")
			a.MustRun("dead", "retry", "q", version)
			again := fmt.Sprint(a.RunNext(api.Settlement{Result: api.Reject}).Seq)
			a.MustRun("dead", "retry", "q", again)
			time.Sleep(time.Second)
			a.MustRun("dead", "retry", "q", later)
			_, stderr, _ := harness.Command(t, a, "dead", "retry", "q", replaced)
			harness.WantText(t, stderr, "has replaced the failed job")
			harness.Equal(t, "the jobs that run", fmt.Sprint(harness.Payloads(a.App("q").Hold(2))), "[version later]")
		})
	}
}
