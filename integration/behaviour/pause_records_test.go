//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestPausesKeepTheirKindsAndAuthors(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 2, "queues: [{name: jobs}]\ncapsules: [{name: main, queues: [jobs]}]\n")
		p.Leader()
		admins := []*client.Client{p.At(0).AdminClient(), p.At(1).AdminClient()}
		admins[0].SetUser("olga")
		pause := func(agent int, kind string) bool {
			_, err := admins[agent].PauseWith(t.Context(), client.PauseRequest{Queue: "jobs", Kind: kind, Reason: "bad deploy"})
			return err == nil
		}
		for _, kind := range []string{" a", "a\nb", "\xff", strings.Repeat("k", api.MaxKind+1)} {
			harness.Equal(t, fmt.Sprintf("%q is paused", kind), pause(0, kind), false)
		}
		kinds := []string{"* >/%?#", "..", "Billing::Invoice", "shop.tasks.mail", strings.Repeat("é", api.MaxKind/2)}
		for _, kind := range kinds {
			harness.Equal(t, kind+" is paused", pause(0, kind), true)
		}
		awaitKinds := func(n int) (listed []api.PausedKind) {
			harness.Eventually(t, fmt.Sprint(n, " kinds are paused"), harness.Timeout, func() bool {
				listed = p.At(1).Queue("jobs").Controls.PausedKinds
				return len(listed) == n && len(p.At(0).Queue("jobs").Controls.PausedKinds) == n
			})
			return listed
		}
		for i, got := range awaitKinds(len(kinds)) {
			harness.Equal(t, "the pause", got.Kind+", "+got.By+", "+got.Reason, kinds[i]+", olga, bad deploy")
		}

		var calls sync.WaitGroup
		var accepted atomic.Int64
		for i := range api.MaxPausedKinds + 10 {
			calls.Go(func() {
				if pause(i%2, fmt.Sprint("kind", i)) {
					accepted.Add(1)
				}
			})
		}
		calls.Wait()
		harness.Equal(t, "accepted pauses", int(accepted.Load()), api.MaxPausedKinds-len(kinds))
		awaitKinds(api.MaxPausedKinds)
		harness.Equal(t, "a repeated pause at the limit", pause(0, kinds[0]), true)
		harness.Equal(t, "a pause of the whole queue", pause(0, ""), true)
		if _, err := admins[0].ResumeKind(t.Context(), "jobs", kinds[0]); err != nil {
			t.Fatal(err)
		}
		p.At(1).Stop()
		p.Restart(1)
		p.Leader()
		awaitKinds(api.MaxPausedKinds - 1)
		harness.Eventually(t, "the status says who paused and why", harness.Timeout, func() bool {
			return strings.Contains(p.At(1).CapsuleQueue().Why, "(olga: bad deploy)")
		})
	})
}
