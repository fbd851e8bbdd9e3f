//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestADueJobThatDoesNotFitHoldsUpNobodyElse(t *testing.T) {
	harness.Slow(t)
	for name, bytes := range map[string]int{"never": 100_000, "not now": 40_000} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := harness.StartTracked(t, "fair_share: true, limits: {max_bytes: 64KiB}")
			a := q.Member
			q.Leader.MustRun("pause", "q", "--key", "filler")
			a.Publish("q", harness.Padded("filler", 40_000), api.HeaderKey, "filler")
			_, refused := a.TryPublish("q", harness.Padded("large", bytes), api.HeaderKey, "globex", api.HeaderDelay, "2s")
			if refused == nil {
				q.AwaitDue(1)
			} else if name != "never" || refused.Code != api.CodeQueueFull && refused.Code != api.CodePayloadTooLarge {
				t.Fatal(refused)
			}
			for round := range 3 {
				a.Submit(fmt.Sprint("small", round), api.HeaderDelay, "100ms")
				harness.Equal(t, "what runs", fmt.Sprint(runThrough(a, 200*time.Millisecond)), fmt.Sprintf("[small%d]", round))
			}
			if name == "not now" {
				a.MustRun("cancel", "q", "--key", "filler")
				harness.Equal(t, "what runs when there is room", a.RunNext(api.Settlement{Result: api.Ack}).Key, "globex")
			}
		})
	}
}

func TestAStoreFullOfDelayedJobsDrains(t *testing.T) {
	harness.Slow(t)
	for name, config := range map[string]string{
		"server":  "jetstream {max_file_store: 4MB}\n",
		"account": "accounts {A {jetstream {max_file: 4MB}, users: [{user: a, password: a}]}}\nno_auth_user: a\n",
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			a := harness.StartTrackedOn(t, harness.StartNATSWith(t, config), "fair_share: true").Member
			at, accepted := time.Now().Add(5*time.Second).Format(time.RFC3339Nano), 0
			for ; ; accepted++ {
				if _, refused := a.TryPublish("q", harness.Padded(fmt.Sprint(accepted), 32<<10), api.HeaderAt, at); refused != nil {
					harness.Equal(t, "the refusal", refused.Code, api.CodeBroker)
					break
				}
			}
			if accepted < 32 {
				t.Fatalf("a store of 4 MiB took only %d jobs of 32 KiB", accepted)
			}
			seen := map[string]bool{}
			for _, text := range harness.Payloads(a.App("q").Take(accepted, 16)) {
				seen[strings.TrimSpace(text)] = true
			}
			harness.Equal(t, "different jobs", len(seen), accepted)
		})
	}
}

func TestADueJobDoesNotBringBackItsOldPlan(t *testing.T) {
	harness.Slow(t)
	for name, meanwhile := range map[string]func(*harness.TrackedQueue){"same leader": func(*harness.TrackedQueue) {}, "next leader": (*harness.TrackedQueue).Crash} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := harness.StartTracked(t, "fair_share: true, plans: {free: {in_flight: 1}, premium: {in_flight: 10}}")
			wantPlan := func(when, want string) {
				t.Helper()
				var w api.KeyWeight
				if e := q.Member.AdminCall("GET", "/v1/queues/q/keys/acme/weight", "", &w); e != nil {
					t.Fatal(e)
				}
				harness.Equal(t, "the plan "+when, w.Plan, want)
			}
			q.Member.Submit("early", api.HeaderPlan, "free", api.HeaderDelay, "2s")
			q.Member.Submit("late", api.HeaderPlan, "premium")
			q.Member.App("q").Take(1, 1)
			meanwhile(q)
			q.Member.App("q").Take(1, 1)
			wantPlan("after both", "premium")

			q.Member.Submit("latest", api.HeaderPlan, "free", api.HeaderDelay, "100ms")
			q.Member.App("q").Take(1, 1)
			wantPlan("after a delayed job that is the latest", "free")
		})
	}
}
