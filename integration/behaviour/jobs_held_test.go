//go:build long

package behaviour

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestJobsThatNeverRanAreNotRetrying(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "history: 1h")
		a := q.Member
		a.Submit("snoozed")
		q.Server.Publisher()("fl.q.q.d.globex", "plain", "Fairlead-Id", "plain", "Fairlead-Delay", "1h")
		a.Submit("held")
		a.Publish("q", "other")
		harness.Equal(t, "before its turn", a.States("state=delayed"), "plain:delayed")
		a.RunNext(api.Settlement{Result: api.Snooze, Delay: "1h", Scope: api.ScopeKey})
		a.RunNext(api.Settlement{Result: api.Ack})
		check := func(a *harness.Agent) {
			for state, id := range map[string]string{"delayed": "plain", "waiting": "held", "retrying": "snoozed"} {
				harness.Equal(t, state, a.States("state="+state), id+":"+state)
			}
			plain := a.ListJobs("id=plain")[0]
			harness.Equal(t, "the delay", plain.NextAt.Sub(plain.EnqueuedAt), time.Hour)
			if held := a.ListJobs("id=held")[0].HeldBack; held == nil || held.Because != api.HeldBySnooze {
				t.Errorf("held back by %+v, want the snooze", held)
			}
		}
		check(a)
		q.Crash()
		check(q.Member)
	})
}

func TestJobWaitEndsWithTheTTL(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		const wait = 25 * time.Second
		q := harness.StartTracked(t, "history: 1h, fair_share: true, ttl: 4s")
		a := q.Member
		a.Submit("snoozed")
		a.RunNext(api.Settlement{Result: api.Snooze, Delay: "1h", Scope: api.ScopeKey})
		q.Server.Publisher()("fl.q.q.d.acme", "plain", "Fairlead-Id", "plain")
		began := time.Now()
		for _, id := range []string{"snoozed", "plain"} {
			harness.Equal(t, id, a.States(fmt.Sprintf("id=%s&wait=%s", id, wait)), id+":expired")
		}
		harness.Equal(t, "when the waits ended", time.Since(began), 4*time.Second)
	})
}

func TestJobCancelledIsToldAtEveryAgent(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "fair_share: true")
		q.Member.Submit("x")
		d := q.Member.App("q").Hold(1)[0]
		q.Member.MustRun("cancel", "q", "--id", "x", "--key", "acme")
		harness.Equal(t, "an extension at another agent", q.Leader.SettleOne(d, api.Settlement{Result: api.Extend}), api.StatusCancelled)
	})
}

func TestJobPastItsTimeoutIsListedAsRunning(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "timeout: 1s")
		q.Member.Submit("hung")
		d := q.Member.App("q").Hold(1)[0]
		harness.Eventually(t, "the leader revokes it", harness.Timeout, func() bool {
			return q.Leader.SettleOne(d, api.Settlement{Result: api.Extend}) == api.StatusExpired
		})
		harness.Equal(t, "the list", q.Member.States("state=running"), "hung:running")
	})
}

func TestJobSnoozedPastItsTTLFreesItsKey(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTracked(t, "ordered_keys: true").Member
		a.Submit("first", "Fairlead-TTL", "4s")
		a.RunNext(api.Settlement{Result: api.Snooze, Delay: "1h"})
		a.Submit("second")
		harness.Equal(t, "the next job", a.RunNext(api.Settlement{Result: api.Ack}).ID, "second")
	})
}
