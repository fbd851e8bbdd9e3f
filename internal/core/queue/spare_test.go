package queue

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/spare"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// sparing returns a queue with spare slots, in which another tenant has run a job, and whose agent has 8 slots.
func sparing(t *testing.T, change func(*config.Queue)) *stream {
	def := fair(2)
	def.FairShare.SpareSlots = true
	if change != nil {
		change(&def)
	}
	s := newStream(t, def)
	s.publish("p1.quiet")
	s.ack(s.next(1))
	s.reportSlots("b", 8)
	return s
}

func (s *stream) reportSlots(boot string, n int) {
	s.q.ReportSlots(s.now, boot, spare.Report{Slots: n})
}

// reportFor lets whole seconds pass, in which the agent keeps reporting its slots.
func (s *stream) reportFor(d time.Duration, slots int) {
	for range d / time.Second {
		s.now = s.now.Add(time.Second)
		s.reportSlots("b", slots)
	}
}

func TestHowManySlotsABusyTenantGets(t *testing.T) {
	for name, c := range map[string]struct {
		define func(*config.Queue)
		before func(*stream)
		want   int
	}{
		"all but one":              {nil, nil, 7},
		"without the setting":      {func(def *config.Queue) { def.FairShare.SpareSlots = false }, nil, 8},
		"beside an unknown worker": {nil, func(s *stream) { s.q.ReportSlots(s.now, "old", spare.Report{Unknown: true}) }, 8},
		"once that worker has gone": {nil, func(s *stream) {
			s.q.ReportSlots(s.now, "old", spare.Report{Unknown: true})
			s.reportFor(5*time.Second, 8)
		}, 7},
		"beside an agent with a free slot": {nil, func(s *stream) { s.reportSlots("other", 1) }, 8},
		"once that agent is silent":        {nil, func(s *stream) { s.reportSlots("other", 1); s.reportFor(5*time.Second, 8) }, 7},
		"a day after the other tenant":     {nil, func(s *stream) { s.now = s.now.Add(24 * time.Hour); s.reportSlots("b", 8) }, 7},
		"a second later":                   {nil, func(s *stream) { s.now = s.now.Add(24 * time.Hour); s.reportFor(time.Second, 8) }, 8},
		"under a new leader": {nil, func(s *stream) {
			s.publish("p1.busy")
			s.messages = s.messages[1:]
			s.restart()
			s.reportSlots("b", 8)
		}, 7},
		"under the queue's limit": {func(def *config.Queue) { def.Limits.InFlight = 5 }, nil, 4},
		"below the headroom":      {func(def *config.Queue) { def.Limits = config.Limits{InFlight: 8, Headroom: 2} }, nil, 5},
		"under its own limit":     {func(def *config.Queue) { def.ConcurrencyPerKey = 3 }, nil, 3},
		"beside a draining agent's jobs": {nil, func(s *stream) {
			s.publish("p1.quiet")
			s.fill()
			s.q.Take(s.now, journal.Delivery{Boot: "draining", Take: 1}, 0, 1)
			s.reportSlots("draining", 0)
		}, 7},
	} {
		t.Run(name, func(t *testing.T) {
			s := sparing(t, c.define)
			if c.before != nil {
				c.before(s)
			}
			s.publish(repeat(20, "p1.busy")...)
			expect.Equal(t, "the jobs that start", len(s.next(8)), c.want)
		})
	}
}

func TestAHeldJobSaysWhyAndCountsAsRunnable(t *testing.T) {
	s := sparing(t, nil)
	s.publish(repeat(10, "p1.busy")...)
	s.next(8)
	held, status := s.q.HeldBackFor(s.now, s.last, "p1.busy"), s.q.Numbers(s.now, 1)
	expect.Equal(t, "the reason", held.Says, "busy has 3 jobs waiting: it uses 7 of 8 slots, and leaves 1 free for other tenants (spare_slots)")
	expect.Equal(t, "the kept slots", held.Limit, 1)
	expect.Equal(t, "the queue's reason", status.Held[0].Because, api.HeldBySpareSlots)
	expect.Equal(t, "the runnable jobs", status.Levels[1].Runnable, 3)
	oldest, _, _ := s.q.OldestRunnable()
	expect.Equal(t, "no job counts as stuck", oldest.IsZero(), true)
	expect.Equal(t, "a settlement may free a job", s.q.Tight(), true)
}

func TestAHeldJobStartsWhenItsSlotIsNoLongerKept(t *testing.T) {
	s := sparing(t, nil)
	s.publish("p1.quiet", "p1.calm")
	quiet := s.next(2)
	s.reportFor(2*time.Minute, 8)
	s.ack(quiet)
	s.publish(repeat(20, "p1.busy")...)
	expect.Equal(t, "the starts while two slots are usual", len(s.next(8)), 5)
	expect.Equal(t, "the next review", s.q.Due(s.now), s.now.Add(time.Second))
	s.reportFor(time.Minute, 8)
	expect.Equal(t, "the starts after a quiet minute", len(s.next(3)), 2)
	s.reportSlots("new", 4)
	expect.Equal(t, "there is work when an agent joins", s.q.HasWork(s.now), true)
}

func TestAStandbyTakesHeldJobs(t *testing.T) {
	for setting, s := range map[string]*stream{"spare_slots": sparing(t, nil), "slow_start": startingSlowly(t, nil)} {
		s.publish(repeat(10, "p1.busy")...)
		s.next(8)
		_, got := s.q.Next(s.now, &Taker{Boot: "standby", Take: 1, Standby: true})
		expect.Equal(t, setting+": the standby gets a job", got, true)
		expect.Equal(t, setting+": the starts in the kept slots", len(s.next(1)), 0)
	}
}

func TestATenantsImportsDoNotHoldItsUrgentJob(t *testing.T) {
	s := sparing(t, nil)
	s.publish(repeat(10, "p1.busy")...)
	running := s.next(8)
	s.publish("p0.busy", "p0.busy")
	urgent := s.next(2)
	if len(urgent) != 1 || urgent[0].Level != 0 {
		t.Fatalf("got %+v, want one urgent job", urgent)
	}
	s.reportFor(time.Second, 8)
	s.ack(running[:1])
	expect.Equal(t, "the starts that overtake its held urgent job", len(s.next(1)), 0)
}

func TestOnlyAQuickJobFromTheBacklogEarnsAKeptSlot(t *testing.T) {
	s := sparing(t, nil)
	s.publish("p1.busy")
	before := s.next(1)
	s.now = s.now.Add(time.Millisecond)
	s.publish(repeat(30, "p1.busy")...)
	running := s.next(8)
	s.ack(before)
	expect.Equal(t, "the starts after a job from before the burst", len(s.next(2)), 1)
	s.settle(running[0], Unused, 0)
	expect.Equal(t, "the starts after a job that reached no worker", len(s.next(2)), 1)
	s.ack(running[1:2])
	expect.Equal(t, "the starts after a quick job", len(s.next(2)), 2)
}

func TestKeepingASlotMakesNoJobGiveWay(t *testing.T) {
	for _, level := range []string{"p0", "p1"} {
		for waiting, want := range map[int]int{1: 0, 3: 1} { // one more job would fit into the kept slot
			s := sparing(t, func(def *config.Queue) { def.Steps = &config.Steps{GiveWay: time.Second} })
			s.publish(repeat(6, "p1.long")...)
			running := s.next(6)
			s.publish(repeat(1+waiting, level+".busy")...)
			expect.Equal(t, "the second tenant's starts", len(s.next(2)), 1)
			s.reportFor(time.Second, 8)
			expect.Equal(t, level+": the jobs that give way", len(s.askAll(running[:1])), want)
		}
	}
}

func TestTheStatusNamesWhatFreesSlots(t *testing.T) {
	for want, settings := range map[string]config.FairShare{
		"set fair_share: {spare_slots: true, slow_start: true} or a timeout, or": {},
		"set fair_share: {slow_start: true} or a timeout, or":                    {SpareSlots: true},
		"set a timeout, or": {SpareSlots: true, SlowStart: true},
	} {
		settings.Enabled, settings.By = true, config.ShareByTime
		s := sparing(t, func(def *config.Queue) { def.FairShare = settings })
		s.publish(repeat(3, "p1.busy")...)
		s.next(3)
		s.reportFor(time.Minute, 3)
		s.publish("p1.quiet")
		s.fill()
		expect.Equal(t, "the advice before anybody has waited", s.q.Pulse(s.now).Suggestion, "")
		s.reportFor(stuckAfter, 3)
		expect.Equal(t, "the advice", s.q.Pulse(s.now).Suggestion, `queue q: slow jobs of tenant "busy" hold 3 of the 3 busy slots while other tenants wait. `+
			"Turns cannot free a slot: "+want+" limit the tenant with a plan's in_flight")
	}
}

func TestJobsWithinTheirTimeoutGetAdviceButNoWarning(t *testing.T) {
	s := sparing(t, func(def *config.Queue) { def.Timeout = time.Hour })
	s.publish(repeat(3, "p1.busy")...)
	s.next(3)
	s.publish("p1.quiet")
	s.fill()
	s.reportFor(stuckAfter, 3)
	expect.Equal(t, "the warning", s.q.Pulse(s.now).Suggestion, "")
	expect.Equal(t, "the advice in the queue's own view", s.q.Numbers(s.now, 0).Suggestion, `queue q: slow jobs of tenant "busy" hold 3 of the 3 busy slots `+
		"while other tenants wait. Turns cannot free a slot: set fair_share: {slow_start: true}, or limit the tenant with a plan's in_flight")
}

func TestTheStatusSaysWhyNoSlotIsKept(t *testing.T) {
	s := sparing(t, nil)
	s.q.ReportSlots(s.now, "old", spare.Report{Unknown: true})
	expect.Equal(t, "the warning with one tenant", s.q.Pulse(s.now).Suggestion, "")
	s.publish("p1.busy")
	expect.Equal(t, "the warning with two", strings.Contains(s.q.Pulse(s.now).Suggestion, "spare_slots has no effect"), true)
}
