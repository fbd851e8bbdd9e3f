package status

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/service/cron"
	"github.com/fairlead/fairlead/internal/service/events"
	"github.com/fairlead/fairlead/internal/testkit/servicetest"
)

// Each row adds a cause that must take precedence over all causes before it.
func TestAnIdleCapsuleNamesItsMostBasicCause(t *testing.T) {
	servicetest.Run(t, "queues: [{name: q}]", func(t *testing.T, f *servicetest.Fixture) {
		rep, q, defined, noBucket := &Reporter{node: f.Node}, api.CapsuleQueue{Name: "q", Leader: "a"}, true, false
		var st capsule.Status
		st.Demand, st.InFlight, st.Concurrency = true, 1, 2
		f.Want("a capsule with a free slot", "", rep.idleReason(&q, st, defined, noBucket))
		for _, c := range []struct {
			add  func()
			want string
		}{
			{func() { st.InFlight = 2 }, "all 2 slots"},
			{func() { st.Isolating = true }, "has to run alone"},
			{func() { st.Limited = true }, "workers have free handlers"},
			{func() { q.BacksOff = true }, "backs off"},
			{func() { st.Slowed = []string{"q"} }, "is failing"},
			{func() { q.Lease = api.LeaseHandingOver }, "handing"},
			{func() { q.Lease = api.LeaseStandby }, "nobody holds"},
			{func() { q.LeaseHolder, q.Fence, q.LeaseAgeSeconds = "b", 7, 90 }, "b is the single active consumer, with fence 7, for 1m30s"},
			{func() { st.Demand = false }, "no app asks"},
			{func() { st.SuspendedUntil = time.Now().Add(time.Minute) }, "keeps crashing"},
			{func() { q.Leader = "" }, "no agent leads"},
			{func() { f.Problems.Report("q", "disk_failed", "the disk has failed") }, "the disk has failed"},
			{func() { noBucket = true }, "bucket is missing"},
			{func() { q.Paused = true }, "paused by an operator;"},
			{func() { defined = false }, "not set up"},
			{func() { f.NATS.Stop(); synctest.Wait() }, "NATS cannot be reached"},
			{f.BeginDrain, "draining"},
		} {
			c.add()
			if got := rep.idleReason(&q, st, defined, noBucket); !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q in it", got, c.want)
			}
		}
	})
}

func TestAPauseNamesWhatIsKnownOfItsUserAndReason(t *testing.T) {
	for want, said := range map[string]api.Said{"": {}, " (ann)": {By: "ann"}, " (outage)": {Reason: "outage"}, " (ann: outage)": {By: "ann", Reason: "outage"}} {
		if got := describePause(&said); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestStatusShowsWhoHoldsALeaseAndWhatHoldsJobsBack(t *testing.T) {
	const file = `
queues: [{name: q, limits: {in_flight: 1}}, {name: single, single_active_consumer: true}]
capsules: [{name: q, queues: [q]}, {name: first, queues: [single]}, {name: second, queues: [single]}, {name: unused, queues: [single]}]`
	servicetest.Run(t, file, func(t *testing.T, f *servicetest.Fixture) {
		rep := New(Parts{Node: f.Node, Reconciler: f.Reconciler, Scheduler: cron.New(f.Node, f.Publisher, f.Metrics), Emitter: events.New(f.Node), Steps: f.Steps})
		defer rep.Overviews.Stop()
		f.Start(broker.Publication{})
		f.Publish(broker.Publication{})
		for _, name := range []string{"first", "second", "q"} {
			f.Take(name)
		}
		of := map[string]api.CapsuleQueue{}
		for _, c := range rep.Status().Capsules {
			of[c.Name] = c.Queues[0]
		}
		f.Want("the leases", "holder standby idle a/first", of["first"].Lease, of["second"].Lease, of["unused"].Lease, of["second"].LeaseHolder)
		f.Want("the reason", "all waiting jobs are held back by a limit: 1 job is waiting: 1 of 1 in flight", of["q"].Why)
	})
}
