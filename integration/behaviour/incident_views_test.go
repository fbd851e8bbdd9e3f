//go:build long

package behaviour

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestEveryAgentNamesAFailingCapsuleAndABrokenKind(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "fair_share: true")
		for range 5 {
			q.Leader.Publish("q", "x", api.HeaderKind, "mail")
			q.Leader.RunNext(api.Settlement{Result: api.Ack})
		}
		q.Member.Publish("q", "keeps the capsule in use")
		q.Member.App("q").Hold(1)
		for range 20 {
			q.Member.Publish("q", "x", api.HeaderKind, "pdf")
			q.Member.RunNext(backOffForAnHour)
		}
		q.Member.MustRun("pause", "q", "--kind", "sms")
		time.Sleep(time.Second)
		for _, a := range []*harness.Agent{q.Leader, q.Member} {
			harness.WantText(t, a.MustRun("status"), "capsule q of agent member is failing")
			harness.WantText(t, strings.Join(strings.Fields(a.MustRun("queues", "q")), " "), "pdf 0 20 100.0%", "mail 0 5 0.0%", "sms (paused) 0 0 - -")
			wantCulprit(t, a, "the kind pdf causes 100% of the failures")
		}
	})
}

func TestAKindThatHoldsMostSlotsIsNamed(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTracked(t, "fair_share: true").Member
		for i := range 21 {
			a.Publish("q", "x", api.HeaderKind, "pdf", api.HeaderKey, []string{"a", "b", "c"}[i%3])
		}
		a.App("q").Hold(21)
		for range 30 {
			a.Publish("q", "x", api.HeaderKind, "mail", api.HeaderKey, "d")
		}
		for range 20 {
			d := a.App("q").Hold(1)[0]
			time.Sleep(200 * time.Millisecond)
			a.SettleOne(d, api.Settlement{Result: api.Ack})
		}
		wantCulprit(t, a, "the kind pdf takes 95% of the worker time")
	})
}

// An autoscaler must see neither the jobs of a paused kind as runnable, nor the others as held back.
func TestOnlyTheJobsOfAPausedKindAreHeldBack(t *testing.T) {
	for _, settings := range []string{"fair_share: true", "fair_share: false"} {
		harness.RunVirtually(t, settings, func(t *testing.T) {
			a := harness.StartTracked(t, settings).Member
			a.MustRun("pause", "q", "--kind", "pdf")
			for _, kind := range []string{"pdf", "pdf", "pdf", "mail", "mail", "mail"} {
				a.Publish("q", kind, api.HeaderKind, kind, api.HeaderKey, "acme")
			}
			a.WantJobs("q", "mail")
			status := a.Queue("q")
			harness.Equal(t, "runnable jobs", status.LevelStats[0].Runnable, 2)
			if held := status.HeldBack; len(held) != 1 || held[0].Kind != "pdf" || held[0].Waiting != 3 {
				t.Errorf("held back: %+v", held)
			}
		})
	}
}

func wantCulprit(t *testing.T, a *harness.Agent, says string) {
	t.Helper()
	var o api.Overview
	a.Get("/v1/overview", &o)
	if c := o.Queues[0].Culprit; c == nil || c.OneTenant || !strings.Contains(c.Says, says) {
		t.Errorf("the culprit is %+v, want %q; the kinds are %+v", c, says, o.Queues[0].Kinds)
	}
}
