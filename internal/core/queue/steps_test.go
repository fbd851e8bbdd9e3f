package queue

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// checkCounts compares the queue's numbers with those of the stream and the journal.
func (s *stream) checkCounts() (waiting int) {
	s.t.Helper()
	want, got, odd := map[string]tally{}, map[string]tally{}, 0
	for _, m := range s.messages {
		a := AddressOf(&s.q.def, m.Line)
		k := want[a.Key]
		back, isBack := s.q.state.Back[m.Seq]
		switch _, running := s.q.jobs.Delivery(m.Seq); {
		case running:
			k.inFlight++
		case s.q.state.Finished.Has(m.Seq):
			continue
		case back.Until.After(s.now):
			k.later++
		default:
			k.waiting++
			waiting++
			if a.Odd && !isBack {
				odd++
			}
		}
		want[a.Key] = k
	}
	n := s.q.Numbers(s.now, len(s.messages))
	for _, k := range n.Keys {
		got[k.Key] = tally{k.Waiting, k.InFlight, k.Later}
	}
	if !maps.Equal(got, want) || n.Odd != odd || s.q.Size() != len(s.messages) {
		s.t.Fatalf("%d keys of %d, the same: %t; %d odd of %d; %d stored of %d", len(got), len(want), maps.Equal(got, want), n.Odd, odd, s.q.Size(), len(s.messages))
	}
	return waiting
}

// Apps settle, operators cancel and definitions change between the steps of a listing.
func TestAListingInStepsCountsExactly(t *testing.T) {
	const tenants = 2 * maxPerStep
	definitions := []config.Queue{fair(2), {Levels: 2}, fair(1)}
	for seed := range longtest.Size[uint64](1, 6) {
		random, s := rand.New(rand.NewPCG(seed, 0)), newStream(t, definitions[seed%2])
		subject := func() string { return fmt.Sprintf("p%d.t%d", random.IntN(3), random.IntN(tenants)) }
		for range 3 * tenants {
			s.publish(subject())
		}
		held := s.next(3 * maxPerStep)
		for range 100 {
			s.store(subject())
		}
		s.messages = slices.DeleteFunc(s.messages, func(m *Message) bool { return s.q.Waits(m.Seq) && m.Seq%10 == 0 })
		list, steps := s.listing(), 0
		for ; !s.q.TakeIn(s.now, list); steps++ {
			if seed >= 2 && (steps == 1 || steps == 2) {
				s.q.Define(definitions[(int(seed)+steps)%3])
			}
			for range 50 {
				s.settle(held[random.IntN(len(held))], []Result{Ack, Nack, Unused}[random.IntN(3)], time.Hour)
				s.q.Cancel(s.messages[random.IntN(len(s.messages))])
			}
		}
		if least := len(list.subjects) / maxPerStep; steps < least {
			t.Errorf("seed %d: %d steps for %d subjects", seed, steps, len(list.subjects))
		}
		waiting := s.checkCounts()
		got := slices.DeleteFunc(s.next(2*waiting), func(m Taken) bool { return m.Seq%10 == 0 && !s.has(m.Seq) })
		if len(got) != waiting {
			t.Errorf("seed %d: %d of %d waiting jobs came", seed, len(got), waiting)
		}
	}
}

func (s *stream) has(seq uint64) bool {
	return slices.ContainsFunc(s.messages, func(m *Message) bool { return m.Seq == seq })
}

func (s *stream) publishToTenants(level, n int) {
	for i := range n {
		s.publish(fmt.Sprintf("p%d.t%d", level, i))
	}
}

func TestANewDefinitionIndexesInStepsAndKeepsOrder(t *testing.T) {
	const tenants = 3 * maxPerStep
	s := newStream(t, config.Queue{OrderedKeys: true})
	s.publishToTenants(0, tenants)
	s.publishToTenants(0, tenants)
	held := s.next(tenants)
	s.q.Define(s.q.def)
	if n := s.q.jobs.InFlight(); n != maxPerStep {
		t.Errorf("one step has indexed %d jobs", n)
	}
	s.ack(held[tenants-1:])
	if s.q.GiveUp(s.now.Add(time.Hour)); len(s.q.lastHeard) != 1 {
		t.Error("an agent is forgotten before all of its jobs are known")
	}
	s.list()
	if got := lines(s.next(tenants)); !slices.Equal(got, lines(held[tenants-1:])) {
		t.Errorf("%d jobs came, and only one key is free", len(got))
	}
}

func TestAnUrgentJobPassesTimersThatFallDueTogether(t *testing.T) {
	const flood = 5 * maxPerStep
	rated := fair(2)
	rated.Plans = map[string]config.Plan{"default": {Rate: config.Rate{Starts: 1, Per: time.Minute}}}
	for name, c := range map[string]struct {
		def     config.Queue
		backoff time.Duration
	}{"backoffs": {fair(2), time.Minute}, "rates": {rated, 0}} {
		s := newStream(t, c.def)
		s.publishToTenants(1, flood)
		for _, m := range s.next(flood) {
			s.settle(m, Nack, c.backoff)
		}
		urgent := fmt.Sprint("p0.t", flood-1) // its tenant's timer was set last, and for the lower level
		s.publish(urgent)
		s.fill()
		s.now = s.now.Add(time.Minute)
		got := lines(s.q.Take(s.now, journal.Delivery{Boot: "b", Take: 1 << 20}, 0, 64))
		if !slices.Equal(got, []string{urgent}) || !s.q.hasOverdueTimers() {
			t.Errorf("%s: got %v; timers are left: %t", name, got, s.q.hasOverdueTimers())
		}
		if n := len(s.next(flood)); n < flood-1 {
			t.Errorf("%s: then %d of %d came", name, n, flood)
		}
	}
}

func TestTheJobsOfSilentAgentsComeBackInSteps(t *testing.T) {
	const agents, each = 5, maxPerStep * 3 / 4
	s := newStream(t, fair(1))
	for i := range agents {
		s.publishToTenants(0, each)
		s.fill()
		s.q.Take(s.now, journal.Delivery{Boot: fmt.Sprint(i), Take: 1}, 0, each)
	}
	s.now = s.now.Add(time.Hour)
	if silent := s.q.GiveUp(s.now); len(silent) != agents || s.q.jobs.Count(jobs.Ready) != maxPerStep {
		t.Errorf("%d are silent, and one step has taken back %d jobs", len(silent), s.q.jobs.Count(jobs.Ready))
	}
	s.q.Heard(s.now, "3")
	s.q.Take(s.now, journal.Delivery{Boot: "4", Take: 2}, 0, 1) // it has waited since before the silence
	for more := true; more; {
		more = s.q.Chores(s.now)
	}
	if s.q.jobs.InFlight() != each || s.q.jobs.Holds("3") != each {
		t.Errorf("%d jobs are out, %d with the agent that came back", s.q.jobs.InFlight(), s.q.jobs.Holds("3"))
	}
}

func TestATimeLimitEndsWhileAJobIsNotIndexed(t *testing.T) {
	s := newStream(t, config.Queue{Timeout: time.Second})
	s.publishToTenants(0, maxPerStep+1)
	last := s.next(maxPerStep + 1)[maxPerStep]
	s.q.Define(s.q.def)
	s.now = s.now.Add(time.Minute)
	if status := s.settle(last, Ack, 0); status != Expired {
		t.Errorf("a late ack is %s", status)
	}
}

func TestVeryManyLostDeliveriesTakeSeveralBeats(t *testing.T) {
	s := newStream(t, config.Queue{})
	s.publish(repeat(maxReclaimedPerBeat+1, "p0.a")...)
	s.next(maxReclaimedPerBeat + 1)
	for _, want := range []int{1, 0} {
		if s.q.Beat(s.now, &Beat{Boot: "b", Open: s.take + 1}); s.q.jobs.InFlight() != want {
			t.Errorf("%d are out, want %d", s.q.jobs.InFlight(), want)
		}
	}
}
