package overview

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// kindLoad is what one kind has done recently. The name "" stands for jobs without a kind.
type kindLoad struct {
	name                     string
	ended, failed, ran, held float64
	running                  int
}

func statusOfLoads(waiting uint64, loads ...kindLoad) *api.QueueStatus {
	s := &api.QueueStatus{Waiting: waiting, Usage: &api.Usage{}}
	for _, l := range loads {
		s.Usage.RecentEnded += l.ended
		s.Usage.RecentFailed += l.failed
		s.Usage.RecentSeconds += l.held
		s.InFlight += uint64(l.running)
	}
	for _, l := range loads {
		if l.name != "" {
			s.Kinds = append(s.Kinds, api.KindStat{
				Kind: l.name, Running: l.running, Ended: uint64(1000 * l.ended), Failed: uint64(1000 * l.failed),
				FailureRate: ratio(l.failed, l.ended), MeanSeconds: ratio(l.ran, l.ended), Share: l.held / s.Usage.RecentSeconds,
			})
		}
	}
	return s
}

func TestWhichKindIsBlamed(t *testing.T) {
	healthy, slow := kindLoad{"mail", 300, 0, 30, 30, 3}, kindLoad{"pdf", 20, 0, 200, 270, 21}
	for name, c := range map[string]struct {
		status *api.QueueStatus
		says   string
	}{
		"a broken kind":                 {statusOfLoads(0, healthy, kindLoad{"pdf", 100, 100, 1, 1, 0}), "pdf causes 100% of the failures"},
		"beside jobs without a kind":    {statusOfLoads(0, kindLoad{"", 300, 0, 30, 30, 3}, kindLoad{"pdf", 100, 100, 1, 1, 0}), "pdf causes"},
		"a slow kind":                   {statusOfLoads(50, slow, healthy), "pdf takes 90% of the worker time, with 21 of 24"},
		"a kind that hangs":             {statusOfLoads(50, kindLoad{"pdf", 50, 0, 5, 270, 21}, healthy), "pdf takes"},
		"a slow kind without a backlog": {statusOfLoads(0, slow, healthy), ""},
		"a common kind":                 {statusOfLoads(50, kindLoad{"pdf", 3000, 0, 300, 300, 21}, healthy), ""},
		"the only kind":                 {statusOfLoads(50, kindLoad{"pdf", 20, 20, 200, 270, 21}), ""},
		"a worker that fails all kinds": {statusOfLoads(0, kindLoad{"pdf", 900, 450, 90, 99, 9}, kindLoad{"mail", 100, 50, 10, 10, 1}), ""},
		"two broken kinds":              {statusOfLoads(0, healthy, kindLoad{"pdf", 30, 30, 1, 1, 0}, kindLoad{"sms", 30, 30, 1, 1, 0}), ""},
		"a kind that failed long ago":   {statusOfLoads(0, kindLoad{"", 300, 30, 30, 30, 3}, kindLoad{"pdf", 0.1, 0.1, 0.01, 0.01, 0}), ""},
		"a few failures":                {statusOfLoads(0, healthy, kindLoad{"pdf", 6, 6, 1, 1, 0}), ""},
		"the shared row":                {statusOfLoads(0, healthy, kindLoad{api.OtherKinds, 100, 100, 1, 1, 0}), ""},
	} {
		var q api.QueueOverview
		addKinds(&q, c.status, nil, MostRows)
		if got := q.Culprit; (got == nil) != (c.says == "") || got != nil && (got.OneTenant || !strings.Contains(got.Says, c.says)) {
			t.Errorf("%s: %+v, want %q", name, got, c.says)
		}
	}
	q := api.QueueOverview{Noisy: api.TenantsOverview{Tenants: 1, Work: api.Work{TimeShare: 0.9}}}
	if addKinds(&q, statusOfLoads(50, slow, healthy), nil, MostRows); !q.Culprit.OneTenant {
		t.Error("the kind hides the one tenant that runs it")
	}
}

func TestFailingAndPausedKindsAreListedAmongMany(t *testing.T) {
	var loads []kindLoad
	for i := range 50 {
		loads = append(loads, kindLoad{fmt.Sprint(i), 10, 0, 1, 1, 0})
	}
	loads[30].failed = 10
	status := statusOfLoads(0, loads...)
	status.Kinds[40].Paused = true
	var q api.QueueOverview
	addKinds(&q, status, nil, 2)
	var listed []string
	for _, k := range q.Kinds {
		listed = append(listed, k.Kind)
	}
	if got := fmt.Sprint(listed, q.KindsTotal); got != "[0 1 30 40] 50" {
		t.Error(got)
	}
}

func TestJobsOfAPausedKindMakeNoTenantNoisy(t *testing.T) {
	stopped, flood := waitingTenant("stopped", 5000), waitingTenant("flood", 500)
	flood.Runnable = 500
	status := queueOf("orders", stopped, flood, waitingTenant("a", 2), waitingTenant("b", 1))
	status.Runnable, status.Controls.PausedKinds = 500, []api.PausedKind{{Kind: "mail"}}
	q := new(trend).viewStatus(0, 10, status, newPeriod())
	if q.Noisy.Tenants != 1 || !q.Tenants[1].Noisy || q.Tenants[0].Waiting != 5000 {
		t.Errorf("want only the flood to be noisy: %+v", q.Tenants)
	}
}

func TestOnlyFailuresSinceAResumeCount(t *testing.T) {
	status := statusOfLoads(0, kindLoad{"mail", 300, 0, 30, 30, 3}, kindLoad{"pdf", 100, 100, 1, 1, 0}, kindLoad{"sms", 40, 40, 1, 1, 0})
	pdf, sms := &status.Kinds[1], &status.Kinds[2]
	var resumed resumes
	now := start
	want := func(when, kind string) {
		t.Helper()
		now = now.Add(time.Second)
		resumed = resumed.advance(status.Kinds, now)
		var q api.QueueOverview
		if addKinds(&q, status, resumed, MostRows); cmp.Or(q.Culprit, &api.Culprit{}).Kind != kind {
			t.Errorf("%s: the culprit is %+v, want %q", when, q.Culprit, kind)
		}
	}
	pdf.Paused = true
	want("beside a paused kind", "sms")
	sms.Paused = true
	want("with both paused", "")
	pdf.Paused, pdf.Ended = false, pdf.Ended+50
	want("after a repair", "")
	pdf.Ended, pdf.Failed = pdf.Ended+50, pdf.Failed+50
	want("after new failures", "pdf")
}

func TestKindsThatFailTogetherAreAllBlamed(t *testing.T) {
	pdf, sms := kindLoad{"pdf", 40, 40, 1, 1, 0}, kindLoad{"sms", 30, 30, 1, 1, 0}
	for name, c := range map[string]struct {
		status *api.QueueStatus
		want   string
	}{
		"beside a healthy kind":       {statusOfLoads(0, kindLoad{"mail", 300, 3, 30, 30, 3}, sms, pdf), "pdf sms"},
		"beside jobs without a kind":  {statusOfLoads(0, kindLoad{"", 300, 0, 30, 30, 3}, sms, pdf), "pdf sms"},
		"a worker that fails all":     {statusOfLoads(0, sms, pdf), ""},
		"other jobs fail nearly half": {statusOfLoads(0, kindLoad{"", 30, 14, 3, 3, 0}, sms, pdf), ""},
	} {
		var blamed []string
		for _, culprit := range addKinds(new(api.QueueOverview), c.status, nil, MostRows) {
			blamed = append(blamed, culprit.Kind)
		}
		if got := strings.Join(blamed, " "); got != c.want {
			t.Errorf("%s: %q are blamed, want %q", name, got, c.want)
		}
	}
}

func TestAFailingKindHidesNoSlowOne(t *testing.T) {
	status := statusOfLoads(50, kindLoad{"pdf", 20, 0, 200, 270, 21}, kindLoad{"mail", 300, 0, 30, 30, 3}, kindLoad{"sms", 100, 100, 1, 1, 0})
	var q api.QueueOverview
	if others := addKinds(&q, status, nil, MostRows); q.Culprit.Kind != "sms" || len(others) != 1 || others[0].Kind != "pdf" {
		t.Errorf("the culprits are %+v and %+v", q.Culprit, others)
	}
	status.Keys = []api.KeyStat{{Key: "flood", Waiting: 50, Paused: true}}
	if others := addKinds(&q, status, nil, MostRows); len(others) > 0 {
		t.Errorf("%+v, although only a paused tenant waits", others)
	}
}

func TestAPausedTenantIsNotNoisyAndHidesNoOther(t *testing.T) {
	stopped := waitingTenant("stopped", 5000)
	stopped.Paused = true
	var tr trend
	q := tr.view(0, 10, []api.KeyStat{stopped, waitingTenant("flood", 500), waitingTenant("a", 1)}, nil)
	if q.Noisy.Waiting != 500 || q.Quiet.Waiting != 1 || q.Tenants[0].Noisy || !q.Tenants[1].Noisy {
		t.Errorf("want only the flood to be noisy: %+v", q.Tenants)
	}
	if tr.flagged.tenants != 2 {
		t.Errorf("the metrics count %d large backlogs, want both", tr.flagged.tenants)
	}
}
