package queue

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/spare"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// startingSlowly is like sparing, but the queue has the slow start too.
func startingSlowly(t *testing.T, change func(*config.Queue)) *stream {
	return sparing(t, func(def *config.Queue) {
		if def.FairShare.SlowStart = true; change != nil {
			change(def)
		}
	})
}

func TestHowManySlotsTheSlowStartAllows(t *testing.T) {
	report := func(r spare.Report) func(*stream) { return func(s *stream) { s.q.ReportSlots(s.now, "b", r) } }
	for name, c := range map[string]struct {
		define func(*config.Queue)
		before func(*stream)
		want   int
	}{
		"half":                                   {nil, nil, 4},
		"of two slots":                           {nil, report(spare.Report{Slots: 2}), 1},
		"of three slots":                         {nil, report(spare.Report{Slots: 3}), 2},
		"beside an unknown worker":               {nil, report(spare.Report{Slots: 8, Unknown: true}), 8},
		"a day after the other tenant":           {nil, func(s *stream) { s.now = s.now.Add(24 * time.Hour); s.reportFor(time.Second, 8) }, 8},
		"under the queue's limit":                {func(def *config.Queue) { def.Limits.InFlight = 6 }, nil, 3},
		"below the headroom":                     {func(def *config.Queue) { def.Limits = config.Limits{InFlight: 8, Headroom: 4} }, nil, 2},
		"under its own limit":                    {func(def *config.Queue) { def.ConcurrencyPerKey = 3 }, nil, 3},
		"beside a hanging tenant":                {nil, func(s *stream) { s.publish(repeat(4, "p1.other")...); s.next(8) }, 2},
		"beside another queue's healthy backlog": {nil, report(spare.Report{Slots: 8, Others: spare.OtherQueues{Running: 4, Counted: 4}}), 4},
		"beside another queue's hanging backlog": {nil, report(spare.Report{Slots: 8, Others: spare.OtherQueues{Running: 4, Counted: 4, Doubtful: 4}}), 2},
		"an eighth, whatever is left":            {nil, report(spare.Report{Slots: 32, Others: spare.OtherQueues{Running: 28, Counted: 28, Doubtful: 28}}), 4},
	} {
		t.Run(name, func(t *testing.T) {
			s := startingSlowly(t, c.define)
			if c.before != nil {
				c.before(s)
			}
			s.publish(repeat(20, "p1.busy")...)
			expect.Equal(t, "the jobs that start", len(s.next(8)), c.want)
		})
	}
}

func TestOnlyASlowSuccessEarnsTrust(t *testing.T) {
	const trusted, doubted = 4, 1 // the starts beside three running jobs
	for name, c := range map[string]struct {
		how                    Settlement
		afterDoubt, afterTrust int
	}{
		"an ack":                            {Settlement{Result: Ack}, trusted, trusted},
		"a pause":                           {Settlement{Pause: journal.Sleeping, Delay: time.Hour}, trusted, trusted},
		"a snooze":                          {Settlement{Delay: time.Hour}, doubted, trusted},
		"a nack":                            {Settlement{Result: Nack, Delay: time.Hour}, doubted, doubted},
		"a rejection":                       {Settlement{Result: Reject}, doubted, doubted},
		"a timeout":                         {Settlement{Result: TimedOut}, doubted, doubted},
		"a lost job":                        {Settlement{Result: Lost}, doubted, doubted},
		"a framework's retry":               {Settlement{Result: Ack, Failed: true}, doubted, doubted},
		"an ack that has published a retry": {Settlement{Result: Ack, PublishedRetry: true}, doubted, doubted},
		"the success of a retry":            {Settlement{Result: Ack, WasRetry: true}, doubted, trusted},
		"a job that never ran":              {Settlement{Result: Unused}, doubted, trusted},
	} {
		t.Run(name, func(t *testing.T) {
			for wasTrusted, want := range map[bool]int{false: c.afterDoubt, true: c.afterTrust} {
				s := startingSlowly(t, nil)
				s.publish(repeat(20, "p1.busy")...)
				running := s.next(8)
				if s.reportFor(time.Second, 8); wasTrusted {
					s.ack(running[1:2])
					s.next(1)
				}
				s.end(running[0], c.how)
				expect.Equal(t, "the starts", len(s.next(8)), want)
			}
		})
	}
}

func TestTrustEnds(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*stream, []Taken)
		want int
	}{
		"not while a job runs":       {func(*stream, []Taken) {}, 7},
		"after twice the job's time": {func(s *stream, _ []Taken) { s.reportFor(2*time.Second, 8) }, 4},
		"with the last job":          {func(s *stream, running []Taken) { s.ack(running) }, 4},
		"when the last job sleeps": {func(s *stream, running []Taken) {
			s.end(running[0], Settlement{Pause: journal.Sleeping, Delay: time.Hour})
		}, 4},
		"under a new leader": {func(s *stream, _ []Taken) { s.restart(); s.reportSlots("b", 8) }, 4},
		"with a cancelled job": {func(s *stream, running []Taken) {
			s.publish("p1.busy")
			ack := Settlement{Seq: running[0].Seq, Delivery: s.q.state.Out[running[0].Seq].Token(), Result: Ack, Timed: true}
			s.q.Cancel(running[0].Message)
			s.q.Settle(s.now, &ack)
		}, 4},
	} {
		t.Run(name, func(t *testing.T) {
			s := startingSlowly(t, nil)
			s.publish("p1.busy", "p1.busy")
			running := s.next(2)
			s.reportFor(time.Second, 8)
			s.ack(running[:1])
			c.then(s, running[1:])
			s.publish(repeat(20, "p1.busy")...)
			s.next(8)
			expect.Equal(t, "the running jobs", s.q.jobs.InFlight(), c.want)
		})
	}
}

func TestALostJobThatIsRefusedAtOnceIsNoQuickJob(t *testing.T) {
	for result, want := range map[Result]int{Reject: 4, Snooze: 4, Ack: 8} {
		s := startingSlowly(t, nil)
		s.publish(repeat(20, "p1.busy")...)
		for _, job := range s.next(8) {
			s.end(job, Settlement{Result: Lost, Stop: AgentStop})
		}
		s.now = s.now.Add(time.Millisecond)
		for _, job := range s.next(8) {
			s.end(job, Settlement{Result: result, Delay: time.Hour})
		}
		expect.Equal(t, "the starts after the result "+string(result), len(s.next(8)), want)
	}
}

func TestAReportWithoutTheSlotOfAnAdoptedJobFreesNoSlot(t *testing.T) {
	s := startingSlowly(t, nil)
	s.reportSlots("b", 1)
	s.publish(repeat(3, "p1.busy")...)
	job := s.next(1)[0]
	expect.Equal(t, "the reasons on one slot", len(s.q.HeldBack(s.now, 1)), 0)
	s.q.Adopt(s.now, job.Seq, s.q.state.Out[job.Seq].Token(), journal.Delivery{Boot: "next", Take: 1})
	s.reportSlots("b", 0)
	s.reportSlots("next", 1)
	expect.Equal(t, "the starts", len(s.next(1)), 0)
}

func TestAJobThatStartsSlowlySaysWhyAndCountsAsRunnable(t *testing.T) {
	s := startingSlowly(t, nil)
	s.publish(repeat(10, "p1.busy")...)
	s.next(8)
	held, status := s.q.HeldBackFor(s.now, s.last, "p1.busy"), s.q.Numbers(s.now, 1)
	expect.Equal(t, "the reason", held.Says, "busy has 6 jobs waiting: it uses 4 of 8 slots, and may use 4 until one of its slow jobs succeeds (slow_start)")
	expect.Equal(t, "the tenant's slots", held.Limit, 4)
	expect.Equal(t, "the queue's reason", status.Held[0].Because, api.HeldBySlowStart)
	expect.Equal(t, "the runnable jobs", status.Levels[1].Runnable, 6)
	oldest, _, _ := s.q.OldestRunnable()
	expect.Equal(t, "no job counts as stuck", oldest.IsZero(), true)
	expect.Equal(t, "a settlement may free a job", s.q.Tight(), true)
	expect.Equal(t, "the doubtful part", s.q.DoubtfulPercent(), 100)
	s.reportSlots("new", 2)
	expect.Equal(t, "the starts when an agent joins", len(s.next(8)), 1)
}

func TestAReasonCountsTheSlotsOfOtherQueues(t *testing.T) {
	for want, c := range map[string]struct {
		slowStart bool
		report    spare.Report
	}{
		"it uses 4 of 8 slots while other queues use 4, and takes no more until that leaves 1 free for other tenants (spare_slots)": {
			false, spare.Report{Slots: 4, Others: spare.OtherQueues{Running: 4}},
		},
		"it uses 4 of 8 slots while other queues use 3, and leaves 1 free for other tenants (spare_slots)": {
			false, spare.Report{Slots: 5, Others: spare.OtherQueues{Running: 3}},
		},
		"it uses 4 of 8 slots while other queues use 2, and may use 3 until one of its slow jobs succeeds (slow_start)": {
			true, spare.Report{Slots: 8, Others: spare.OtherQueues{Running: 2, Counted: 2, Doubtful: 2}},
		},
	} {
		s := sparing(t, func(def *config.Queue) { def.FairShare.SlowStart = c.slowStart })
		s.publish(repeat(10, "p1.busy")...)
		s.next(4)
		s.q.ReportSlots(s.now, "b", c.report)
		expect.Equal(t, "the reason", s.q.HeldBackFor(s.now, s.last, "p1.busy").Says, "busy has 6 jobs waiting: "+want)
	}
}

func TestTheSlowStartCountsAllLevelsButLetsAnUrgentJobStart(t *testing.T) {
	s := startingSlowly(t, nil)
	s.publish(repeat(10, "p1.busy")...)
	running := s.next(8)
	s.publish(repeat(3, "p0.busy")...)
	expect.Equal(t, "the urgent starts beside the imports", len(s.next(8)), 1)
	s.reportFor(time.Second, 8)
	s.end(running[0], Settlement{Result: Reject})
	expect.Equal(t, "the starts at the limit", len(s.next(8)), 0)
	s.end(running[1], Settlement{Result: Reject})
	got := s.next(8)
	if len(got) != 1 || got[0].Level != 0 {
		t.Errorf("got %+v, want one urgent job", got)
	}
}

func TestNoJobGivesWayForJobsThatTheSlowStartWouldHold(t *testing.T) {
	for _, level := range []string{"p0", "p1"} {
		for busy, want := range map[int]int{0: 2, 2: 0} {
			s := startingSlowly(t, func(def *config.Queue) { def.Steps = &config.Steps{GiveWay: time.Second} })
			s.publish(repeat(4, "p1.long")...)
			running := s.next(4)
			s.publish(repeat(10, level+".busy")...)
			if busy > 0 {
				expect.Equal(t, "the second tenant's starts", len(s.next(8)), busy)
			}
			s.reportFor(time.Second, 8)
			expect.Equal(t, level+": the jobs that give way", len(s.askAll(running)), want)
		}
	}
}

func TestAHeldTenantMayStartAKindThatItIsNotRunning(t *testing.T) {
	fail := func(s *stream, backup Taken) {
		s.reportFor(10*time.Second, 2)
		s.end(backup, Settlement{Result: Reject})
		s.next(1)
	}
	for name, c := range map[string]struct {
		before func(*stream, Taken)
		next   []string // the kinds of the jobs that follow
		want   int
	}{
		"another kind":                 {nil, []string{"mail"}, 1},
		"no kind":                      {nil, []string{""}, 1},
		"the same kind":                {nil, []string{"backup"}, 0},
		"behind the same kind":         {nil, []string{"backup", "mail"}, 0},
		"behind a paused kind":         {func(s *stream, _ Taken) { s.pauseKinds("mail") }, []string{"mail", "backup"}, 0},
		"after a reload":               {func(s *stream, _ Taken) { s.q.Define(s.q.def); s.list() }, []string{"mail"}, 1},
		"before a new leader has read": {func(s *stream, _ Taken) { s.restart(); s.reportSlots("b", 2) }, []string{"mail"}, 0},
		"after a recent failure":       {func(s *stream, job Taken) { s.ofKind(1, "p1.busy", "backup"); fail(s, job) }, []string{"mail"}, 0},
		"after an old failure": {func(s *stream, job Taken) {
			s.ofKind(1, "p1.busy", "backup")
			fail(s, job)
			s.reportFor(20*time.Second, 2)
		}, []string{"mail"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := startingSlowly(t, nil)
			s.reportSlots("b", 2)
			s.ofKind(1, "p1.busy", "backup")
			if backup := s.next(1)[0]; c.before != nil {
				c.before(s, backup)
			}
			for _, kind := range c.next {
				s.ofKind(1, "p1.busy", kind)
			}
			expect.Equal(t, "the starts", len(s.next(1)), c.want)
		})
	}
}

// A full worker has no open pull, so it reports only the slots of the jobs that it still runs.
func TestQuickJobsThatEndTogetherEarnEverySlot(t *testing.T) {
	s := startingSlowly(t, nil)
	s.reportSlots("b", 2)
	s.publish(repeat(10, "p0.busy")...)
	s.fill()
	s.now = s.now.Add(time.Millisecond)
	s.ack(s.next(1))
	running := s.next(2)
	s.reportSlots("b", 0)
	s.ack(running)
	s.reportSlots("b", 2)
	expect.Equal(t, "the starts", len(s.next(2)), 2)
}
