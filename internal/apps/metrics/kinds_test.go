package metrics

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/apps/overview"
)

func endJobOfKind(m *Metrics, level int, kind string, how delivery.Result) {
	job := message(level, "acme")
	job.Kind = kind
	m.Ended(job, how, delivery.Took{Held: 2 * time.Second})
}

func TestKindsAreCountedUpToALimit(t *testing.T) {
	m, _ := newMetrics(0)
	m.o.Source = &fake{}
	for _, kind := range []string{"", "mail", "\xfe", "\xff"} {
		endJobOfKind(m, 0, kind, delivery.Acked)
	}
	for i := range api.MaxKinds + 3 {
		endJobOfKind(m, i%2, fmt.Sprint(i), delivery.Nacked)
	}
	endJobOfKind(m, 1, "mail", delivery.Rejected)
	all, _ := scrape(t, m)
	for result, n := range map[string]float64{"ack": 1, "nack": 0, "reject": 1} {
		want(t, all, n, "fairlead_kind_settled_total", "queue=jobs", "kind=mail", "result="+result)
	}
	for kind, seconds := range map[string]float64{"mail": 4, "\uFFFD": 4, api.OtherKinds: 10} {
		want(t, all, seconds, "fairlead_kind_seconds_total", "queue=jobs", "kind="+kind)
	}
	if n := len(all["fairlead_kind_seconds_total"].Metric); n != api.MaxKinds+1 {
		t.Errorf("%d kinds have a series", n)
	}
}

func TestAPausedKindIsExported(t *testing.T) {
	m, _ := newMetrics(0)
	status := &api.QueueStatus{Usage: &api.Usage{}, Controls: api.QueueControls{PausedKinds: []api.PausedKind{{Kind: "mail"}}}}
	status.Name = "jobs"
	m.o.Source = &fake{samples: []overview.Sample{{QueueStatus: status, At: time.Now()}}}
	all, _ := scrape(t, m)
	want(t, all, 1, "fairlead_kind_paused", "queue=jobs", "kind=mail")
}

// failingFake is a fake with one failing ad hoc capsule.
type failingFake struct{ fake }

func (f *failingFake) Status() *api.AgentStatus {
	s, queues := f.fake.Status(), []api.CapsuleQueue{{Name: "jobs"}}
	s.Capsules = append(s.Capsules, api.CapsuleStatus{Name: "queues:jobs", Queues: queues, Failing: true}, api.CapsuleStatus{Name: "queues:jobs,more", Queues: queues})
	return s
}

func TestAFailingCapsuleIsExported(t *testing.T) {
	m, _ := newMetrics(0)
	m.o.Source = &failingFake{}
	all, _ := scrape(t, m)
	want(t, all, 0, "fairlead_capsule_failing", "capsule=main")
	want(t, all, 1, "fairlead_capsule_failing", "capsule=queues:*")
}
