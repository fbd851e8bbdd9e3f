//go:build long

package behaviour

import (
	"fmt"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func pauseKind(q *harness.TrackedQueue, kind string) {
	q.Member.MustRun("pause", "q", "--kind", kind)
	harness.Eventually(q.T, "the kind is paused", harness.Timeout, func() bool { return len(q.Leader.Queue("q").Controls.PausedKinds) == 1 })
}

func TestAPausedKindKeepsItsPlaceAtALock(t *testing.T) {
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		q := harness.StartTracked(t, "fair_share: true")
		a := q.Member
		pauseKind(q, "create")
		for _, kind := range []string{"create", "delete"} {
			a.Submit(kind, api.HeaderKind, kind, api.HeaderLock, "vm")
		}
		a.App("q").WantEmpty()
		a.MustRun("resume", "q", "--kind", "create")
		harness.Equal(t, "the order", fmt.Sprint(harness.Payloads(a.App("q").Take(2, 1))), "[create delete]")
	})
}

func TestATenantNamesTheReasonOfItsJob(t *testing.T) {
	for reason, settings := range map[string]string{
		"paused":   "",
		"ordered":  "ordered_keys: true, retry: {backoff: [1h]}",
		"headroom": "priority_levels: [high, low], default_priority: low, limits: {in_flight: 2, headroom: 1}",
	} {
		t.Run(reason, func(t *testing.T) {
			harness.VirtualUnlessFullSize(t, func(t *testing.T) {
				q := harness.StartTracked(t, "fair_share: true, "+settings)
				a := q.Member
				a.Submit("first")
				first := a.App("q").Hold(1)[0]
				switch reason {
				case "paused":
					pauseKind(q, "mail")
				case "ordered": // while the first job runs, the reason is in_flight
					a.SettleOne(first, api.Settlement{Result: api.Nack})
				}
				seq := a.Submit("waiting", api.HeaderKind, "mail").Seq
				a.App("q").WantEmpty()

				if held := a.JobBySeq(seq).HeldBack; held == nil || held.Because != reason {
					t.Errorf("the job is held back by %+v", held)
				}
				tenant, err := a.AdminClient().Tenant(t.Context(), "q", "acme")
				if err != nil || !slices.ContainsFunc(tenant.HeldBack, func(held api.HeldBack) bool { return held.Because == reason }) {
					t.Errorf("the tenant is %+v (error: %v)", tenant, err)
				}
			})
		})
	}
}
