package leader

import (
	"fmt"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// timed reports whether tests may put bounds on processor time.
func timed() bool { return os.Getenv("FAIRLEAD_SLOW") != "" }

// stopwatch is a fixture with one agent, which takes over a large queue. It times each of that agent's steps.
type stopwatch struct {
	fixture
	state *journal.State // that the agent finds in the journal
	m     *Member

	longest time.Duration // of the present phase
	worst   time.Duration // of all phases
	phase   string        // that had the worst step
}

func newStopwatch(t *testing.T) *stopwatch {
	if !timed() {
		t.Skip("it bounds processor time; set FAIRLEAD_SLOW=1")
	}
	return &stopwatch{fixture: emptyFixture(t), state: journal.NewState()}
}

// takeOver writes the state into the journal, and has an agent recover it.
func (s *stopwatch) takeOver() {
	s.state.Seen = journal.Mark{Seq: s.srv.lastQ, At: epoch}
	record := journal.Record{Part: &journal.Part{Number: 1, Of: 1, Data: s.state.Encode()}}
	for _, data := range [][]byte{record.Encode(nil), journal.Beginning(s.srv.lastJ + 1)} {
		if _, err := s.srv.append(s.srv.lastJ, data); err != nil {
			s.t.Fatal(err)
		}
	}
	s.start(0)
	a, aside := s.agents[0], time.Duration(0)
	s.m = a.member
	s.m.o.background = func(work, done func()) {
		aside += cpuTime(work)
		a.after(0, done)
	}
	a.meter = func(step func()) {
		aside = 0
		took := cpuTime(step)
		s.longest = max(s.longest, took-aside)
	}
	s.measure("recovery", func() {}, s.m.Leads)
}

// measure plays one phase, from its cause until it is over.
func (s *stopwatch) measure(phase string, cause func(), over func() bool) {
	s.t.Helper()
	runtime.GC() // most of the heap is the simulated server's
	s.longest = 0
	s.agents[0].run(cause)
	for end := s.now + 5*time.Minute; !over(); s.step() {
		if s.now > end {
			s.t.Fatalf("%s does not end", phase)
		}
	}
	s.t.Logf("%s: %v", phase, s.longest.Round(ms/10))
	if s.longest > 50*ms {
		s.t.Errorf("a step of %s takes more than 50 ms", phase)
	}
	if s.longest > s.worst {
		s.worst, s.phase = s.longest, phase
	}
}

// routine measures what happens to any leader.
func (s *stopwatch) routine() {
	s.t.Helper()
	l := s.m.lead
	var status *Answer
	s.measure("status", func() { s.m.Do(Do{Numbers: new(10)}, func(a *Answer) { status = a }) }, func() bool { return status != nil })
	anchor := l.log.Anchor()
	s.measure("snapshot", l.log.RequestSnapshot, func() bool { return l.log.Anchor() != anchor })
	listed := func() bool { return !l.listing }
	s.measure("listing", l.startListing, listed)
	s.def.Levels++
	s.measure("reload", func() { s.m.Define(s.def) }, listed)
	end := s.now + 3*sec
	s.measure("idling", func() {}, func() bool { return s.now > end })
}

func (s *stopwatch) report(what string) {
	scaletest.Report(s.t, "%s: %v (%s)", what, s.worst.Round(ms/10), s.phase)
}

func TestNoLongStepWithManyRetries(t *testing.T) {
	s, n := newStopwatch(t), scaletest.Size(200_000)
	for i := range n {
		m := s.srv.store(fmt.Sprint("p0.k", i%100))
		s.state.Apply(&journal.Op{Kind: journal.Back, Seq: m.seq, Line: m.line, Attempt: 1, Until: epoch.Add(time.Minute), Why: "connection refused"})
	}
	s.takeOver()
	s.routine()
	scaletest.Report(t, "payloads read: %d", s.srv.served)
	if s.srv.served > 2 { // a new leader checks that the stream is still the one that the journal describes
		t.Error("jobs that back off were read")
	}
	s.measure("all falling due", func() {}, func() bool { return s.m.lead.q.Jobs().Count(jobs.Ready) == n })
	s.report("longest step")
}

func TestNoLongStepInALargeQueue(t *testing.T) {
	t.Run("tenants", tenantsThatWaitForTheirRates)
	t.Run("keys", keysOfAQueueWithoutTenants)
	t.Run("finished", finishedJobsAmongWaitingOnes)
	t.Run("outage", aFleetThatFallsSilent)
}

func tenantsThatWaitForTheirRates(t *testing.T) {
	s, full := newStopwatch(t), journal.InstantOf(epoch.Add(time.Minute))
	s.def.Plans = map[string]config.Plan{"free": {Rate: config.Rate{Starts: 1, Per: time.Minute}}}
	for i := range scaletest.Size(100_000) {
		key := fmt.Sprint("t", i)
		m := s.srv.store("p1." + key)
		s.state.Apply(&journal.Op{Kind: journal.Plan, Seq: m.seq, Line: key, Why: "free"})
		s.state.Apply(&journal.Op{Kind: journal.Use, Line: key, Usage: &journal.Usage{Full: full, Expires: full}})
		s.state.Apply(&journal.Op{Kind: journal.Replace, Line: key + ":id", Newest: &journal.Newest{Turn: 1, Seq: m.seq, Line: m.line, Since: epoch}})
	}
	s.takeOver()
	s.routine()
	l := s.m.lead
	s.measure("rates refilling", func() {}, func() bool { return len(l.q.State().Ledger.Tenants) == 0 })
	s.srv.msgs = nil
	s.measure("a purge by hand", l.startListing, func() bool { return !l.listing && l.q.Size() == 0 })
	s.report("tenants")
}

func keysOfAQueueWithoutTenants(t *testing.T) {
	s := newStopwatch(t)
	s.def.FairShare = config.FairShare{}
	for i := range scaletest.Size(200_000) {
		if m := s.srv.store(fmt.Sprint("p0.t", i/2)); i%2 == 0 {
			s.state.Apply(&journal.Op{Kind: journal.Back, Seq: m.seq, Line: m.line, Attempt: 1, Until: epoch.Add(time.Hour)})
		}
	}
	s.takeOver()
	s.routine()
	s.report("keys without fair share")
}

func finishedJobsAmongWaitingOnes(t *testing.T) {
	s, tenants := newStopwatch(t), scaletest.Size(100_000)
	s.def.DedupWindow = time.Hour // so they stay
	for i := range scaletest.Size(1_000_000) {
		s.srv.store("p1.slow")
		m := s.srv.store(fmt.Sprint("p0.t", i%2*(i%tenants))) // half of them are one tenant's
		s.state.Apply(&journal.Op{Kind: journal.Done, Seq: m.seq, Line: m.line, Why: journal.Acked})
	}
	s.takeOver()
	s.routine()
	s.report("finished jobs")
}

func aFleetThatFallsSilent(t *testing.T) {
	s := newStopwatch(t)
	for i := range scaletest.Size(64_000) {
		m := s.srv.store(fmt.Sprint("p0.t", i%1000))
		s.state.Apply(&journal.Op{Kind: journal.Out, Seq: m.seq, Line: m.line, Attempt: 1, Boot: fmt.Sprint("x", i/64), Take: 1})
	}
	s.takeOver()
	s.routine()
	l := s.m.lead
	s.measure("taking jobs back", func() {}, func() bool { return len(l.q.State().Out) == 0 && l.log.Stored() == l.log.Added() })
	if !l.q.HasWorkFor(l.w.Now(), queue.AcceptsShared) {
		t.Error("the jobs do not wait again")
	}
	s.report("silent agents")
}
