package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func sharingStorage(t *testing.T) *stream {
	def := fair(2)
	def.FairShare.Storage, def.Limits.MaxRetrying, def.Retry.MaxAttempts = true, 40, 3
	return newStream(t, def)
}

func (s *stream) report(store api.Store, pressure storage.Pressure) {
	s.q.ReportStorage(s.now, []storage.Report{{Key: "busy", Store: store, Pressure: pressure}})
}

func TestSleepersSlowTheirTenantAndThenStopIt(t *testing.T) {
	s := sharingStorage(t)
	s.publish(repeat(60, "p0.busy")...)
	started := 0
	for second := range 20 {
		for jobs := s.next(1); len(jobs) > 0; jobs = s.next(1) {
			s.end(jobs[0], Settlement{Pause: journal.Sleeping, Delay: time.Minute})
			started++
		}
		if want := min(21+second, 35); started != want {
			t.Fatalf("%d jobs have started after %d s, want %d", started, second, want)
		}
		s.now = s.q.Due(s.now)
	}
	if held := s.q.HeldBack(s.now, 1); len(held) != 1 || held[0].Because != api.HeldByStorage || !strings.Contains(held[0].Says, "max_retrying") {
		t.Errorf("held back: %+v", held)
	}
	s.wantStoppedBy(api.StoreRetrying)
	s.publish(repeat(20, "p0.quiet")...)
	for _, c := range []struct {
		after time.Duration
		want  int
	}{{0, 20}, {time.Minute, 35}, {time.Second, 25}} { // the quiet tenant's jobs, then the sleepers, and then the rest
		s.now = s.now.Add(c.after)
		got := s.next(100)
		if s.ack(got); len(got) != c.want {
			t.Errorf("after %v more, %d jobs ran, want %d", c.after, len(got), c.want)
		}
	}
}

func TestATenantThatIsHeldBackKeepsNoLockIdle(t *testing.T) {
	s := sharingStorage(t)
	for _, line := range []string{"p0.busy", "p0.busy", "p1.quiet"} {
		s.publishWithLock(line, "file")
	}
	holder := s.next(3)[0]
	s.report(api.StoreSteps, storage.Exhausted)
	for range 2 {
		s.end(holder, Settlement{Result: Nack})
		s.resume(holder)
	}
	s.end(holder, Settlement{Result: Ack})
	s.ack([]Taken{s.resume(Taken{Message: s.messages[2]})})
	if len(s.next(1)) != 0 {
		t.Fatal("the busy tenant has started a new job")
	}
	s.now = s.now.Add(reportLife) // nobody repeats the report
	s.resume(Taken{Message: s.messages[1]})
}

func (s *stream) wantStoppedBy(want ...api.Store) {
	s.t.Helper()
	if got := s.q.Numbers(s.now, 1).StoppedBy; !slices.Equal(got, want) {
		s.t.Fatalf("the queue is stopped by %v, want %v", got, want)
	}
}

// endAll runs jobs until none starts, ends each run in the given way, and returns the number of runs.
func (s *stream) endAll(how Settlement) (runs int) {
	for jobs := s.next(1); len(jobs) > 0; jobs = s.next(1) {
		s.end(jobs[0], how)
		runs++
	}
	return runs
}

func TestFailedJobsWithoutRoomHoldNoStartAndNoLock(t *testing.T) {
	s := sharingStorage(t)
	for range 2 {
		for range 50 {
			s.publishWithLock("p0.busy", "file")
		}
		s.report(api.StoreDead, storage.Exhausted)
		if runs := s.endAll(Settlement{Result: Nack}); runs != 150 {
			t.Fatalf("50 jobs had %d attempts, want 3 each", runs)
		}
		s.wantStoppedBy()
		s.q.state.Locks[1] = "file" // as a leader of 0.7.0 stores it
		s.restart()
	}
}

func TestALevelWithFewSleepersKeepsItsSpeed(t *testing.T) {
	s, sleep := sharingStorage(t), Settlement{Pause: journal.Sleeping, Delay: time.Hour}
	s.publish(repeat(30, "p1.busy")...)
	s.endAll(sleep)
	s.publish(repeat(50, "p0.busy")...)
	if runs := s.endAll(Settlement{Result: Ack}); runs != 50 {
		t.Errorf("%d of 50 urgent jobs ran", runs)
	}
	s.publish(repeat(50, "p0.busy")...)
	if runs := s.endAll(sleep); runs != 3 {
		t.Errorf("%d urgent jobs went to sleep beside 21 others, want 3", runs)
	}
}

func TestSmallTenantsAreNeverHeldBack(t *testing.T) {
	s := sharingStorage(t)
	s.q.def.Limits.MaxRetrying = 400
	for i := range 200 {
		s.publish(repeat(3, fmt.Sprint("p0.user", i))...)
	}
	if runs := s.endAll(Settlement{Result: Nack, Delay: time.Hour}); runs != 600 {
		t.Errorf("%d of 600 jobs ran", runs)
	}
}

func TestAJobWithoutRoomWaitsUntilItsStepFits(t *testing.T) {
	def := fair(1)
	def.Steps, def.TTL = &config.Steps{}, time.Minute
	s := newStream(t, def)
	s.publish(repeat(4, "p0.a")...)
	for _, job := range s.next(4) {
		s.end(job, Settlement{Pause: journal.ForStorage, Delay: time.Second, Room: journal.RoomFor(1000, job.Seq < 4)})
	}
	s.restart()
	s.now = s.now.Add(48 * time.Hour)
	for _, c := range []struct {
		room StepRoom
		want []uint64
	}{{StepRoom{999, 999}, nil}, {StepRoom{9000, 0}, []uint64{4}}, {StepRoom{9000, 2048}, []uint64{1}}, {StepRoom{9000, 2048}, nil}, {StepRoom{9000, 9000}, []uint64{2, 3}}} {
		s.q.OfferRoom(s.now, c.room)
		var got []uint64
		for _, job := range s.next(4) {
			got = append(got, job.Seq)
		}
		if !slices.Equal(got, c.want) {
			t.Fatalf("with %+v, the jobs %v resumed, want %v", c.room, got, c.want)
		}
		if len(got) < 2 {
			s.wantStoppedBy(api.StoreSteps)
		}
	}
	s.wantStoppedBy()
}

func TestARingEvictsTheTenantsOwnLeastImportantJobs(t *testing.T) {
	s := sharingStorage(t)
	s.publish("p1.quiet", "p0.busy", "p1.busy")
	s.fill()
	for line, want := range map[string]int{"p0.busy": 2, "p1.busy": 1} {
		victims, _ := s.q.Evictable(s.now, Newcomer{Line: line, Messages: 5, SameLine: true, SameKey: true})
		if len(victims) != want || victims[0].Line != "p1.busy" {
			t.Errorf("for %s: %d victims, want %d", line, len(victims), want)
		}
	}
}

func TestJobsThatCannotStartKeepNoRoomForSteps(t *testing.T) {
	for _, paused := range []api.QueueControls{{PausedKeys: []api.PausedKey{{Key: "a"}}}, {PausedKinds: []api.PausedKind{{Kind: "mail"}}}} {
		def := fair(1)
		def.Steps = &config.Steps{}
		s := newStream(t, def)
		s.publish("p0.a", "p0.b")
		s.messages[0].Kind = "mail"
		s.endAll(Settlement{Pause: journal.ForStorage, Delay: time.Hour, Room: journal.RoomFor(1000, true)})
		s.q.Control(paused)
		var resumed []Taken
		for range 2 {
			s.q.OfferRoom(s.now, StepRoom{1500, 1500})
			resumed = append(resumed, s.next(2)...)
		}
		if len(resumed) != 1 || resumed[0].Key != "b" {
			t.Errorf("with %+v, %d jobs resumed, want only that of b", paused, len(resumed))
		}
	}
}

func TestTheRoomForAStepIsAtMostAQuarterTooLarge(t *testing.T) {
	for size := int64(100); size < 64<<20; size += size / 37 {
		if room := journal.RoomFor(int(size), size%2 == 0); room.Bytes() < size || room.Bytes() > size*5/4 || room.IsFirst() != (size%2 == 0) {
			t.Fatalf("a step of %d bytes needs %d", size, room.Bytes())
		}
	}
}

func TestOtherTenantsRetriesStopNobodyAtTheDefaultLimit(t *testing.T) {
	s := sharingStorage(t)
	full := storage.Store{Used: api.Amount{Count: 640_000}, Limit: api.Amount{Count: defaultMaxRetrying}}
	for _, c := range []struct {
		setting, held int64
		want          storage.Pressure
	}{{0, 2000, 0}, {0, 3000, storage.AtShare}, {0, 125_000, storage.Exhausted}, {defaultMaxRetrying, 3000, storage.Exhausted}} {
		s.q.def.Limits.MaxRetrying = c.setting
		if got := s.q.retryingPressure(full, api.Amount{Count: c.held}); got != c.want {
			t.Errorf("%+v: the pressure is %d", c, got)
		}
	}
}

func TestResumingATenantLeavesAJobsOwnSnooze(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a", "p0.a")
	running := s.next(2)
	s.end(running[0], Settlement{Delay: time.Hour + 100*time.Millisecond})
	s.end(running[1], Settlement{Delay: time.Hour, WholeKey: true})
	s.q.Unsnooze(s.now, new("a"))
	if got := s.next(2); len(got) != 1 || got[0].Seq != running[1].Seq {
		t.Errorf("%d jobs started, want only the one that had snoozed its tenant", len(got))
	}
}

func TestAWarningNamesTheEffectOfEachShare(t *testing.T) {
	for _, c := range []struct {
		store    api.Store
		pressure storage.Pressure
		ring     bool
		says     string
	}{
		{api.StoreJobs, storage.Exhausted, false, "publishes are refused"},
		{api.StoreJobs, storage.AtShare, true, "evict its older ones"},
		{api.StoreDelayed, storage.AtShare, true, "publishes are refused"},
		{api.StoreDead, storage.AtShare, false, "stay in the queue"},
		{api.StoreDead, storage.AtShare, true, ""},
		{api.StoreSteps, storage.AtShare, false, "one new job a second"},
		{api.StoreSteps, storage.Exhausted, false, "no new job"},
	} {
		def := fair(1)
		if def.FairShare.Storage = true; c.ring {
			def.Limits.Overflow, def.DeadLetters.Overflow = config.OverflowRing, config.OverflowRing
		}
		s := newStream(t, def)
		for i := range maxListedAtShare + 1 {
			s.q.ReportStorage(s.now, []storage.Report{{Key: fmt.Sprint(i), Store: c.store, Pressure: c.pressure}})
		}
		got := s.q.AtShare()
		if c.says == "" && len(got) > 0 || c.says != "" && (len(got) != maxListedAtShare || !strings.Contains(got[0].Says, c.says)) {
			t.Errorf("%+v: the warnings are %+v", c, got)
		}
	}
}

func TestATenantsProfileShowsThatItIsSlowedBetweenItsStarts(t *testing.T) {
	s := sharingStorage(t)
	s.report(api.StoreSteps, 0)
	expect.Equal(t, "the tenants that are tracked without pressure", len(s.q.storage.tenants), 0)
	s.report(api.StoreSteps, storage.AtShare)
	expect.Equal(t, "the reasons of a tenant without jobs", len(s.q.Profile(s.now, "busy").Held), 1)
	s.publish("p0.busy", "p1.busy")
	expect.Equal(t, "a job has a reason", s.q.HeldBackFor(s.now, 1, "p0.busy") != nil, true)
	s.fill()
	s.wantStarts(s.q.Take(s.now, journal.Delivery{Boot: "b", Take: 1}, 0, 2), 1)
}

func TestAnExhaustedStoreStopsEvenALevelWithoutSleepers(t *testing.T) {
	s := sharingStorage(t)
	s.inherit(1, "p1.busy", journal.Past{})
	s.report(api.StoreSteps, storage.Exhausted)
	s.publish("p0.busy")
	s.wantStarts(s.next(2), 1)
}

func TestACrowdedJournalDoesNotHoldATenantWithoutJobs(t *testing.T) {
	s := sharingStorage(t)
	s.inherit(1, "p0.other", journal.Past{})
	s.report(api.StoreSteps, storage.AtShare)
	s.q.SetJournalBytes(jobsDivisor)
	s.pass(reportLife)
	expect.Equal(t, "the tenants at their share", s.q.AtShare(), nil)
	room, _ := s.q.retrying(nil)
	expect.Equal(t, "the limit of retries, which must not mean unlimited", room.Limit.Count, 1)
}

func TestAResumedJobKeepsItsRoomAndTheLastWaitEndsTheWarning(t *testing.T) {
	def := fair(1)
	def.Steps = &config.Steps{}
	s := newStream(t, def)
	s.publish("p0.a", "p0.b")
	for _, job := range s.next(2) {
		s.end(job, Settlement{Pause: journal.ForStorage, Delay: time.Hour, Room: journal.RoomFor(1000, false)})
	}
	s.q.OfferRoom(s.now, StepRoom{Free: 1500})
	running := s.wantStarts(s.next(2), 1)
	s.q.Control(api.QueueControls{PausedKeys: []api.PausedKey{{Key: "a"}}})
	s.q.OfferRoom(s.now, StepRoom{Free: 1500})
	s.wantStarts(s.next(1))
	s.ack(running)
	s.q.Cancel(s.newest())
	s.wantStoppedBy()
}

func TestAJobThatLackedRoomResumesAheadOfItsTenantsNewJobs(t *testing.T) {
	for name, plan := range map[string]config.Plan{
		"rate":   {Rate: config.Rate{Starts: 1, Per: 10 * time.Second}},
		"budget": {CostRate: config.CostRate{Cost: 1, Per: 10 * time.Second}},
	} {
		def := fair(1)
		def.Steps, def.Plans = &config.Steps{}, map[string]config.Plan{config.DefaultPlan: plan}
		s := newStream(t, def)
		s.publish(repeat(20, "p0.a")...)
		s.end(s.next(1)[0], Settlement{Pause: journal.ForStorage, Delay: time.Hour, Room: journal.RoomFor(1000, true)})
		var next []Taken
		for len(next) == 0 {
			s.q.OfferRoom(s.now, StepRoom{9000, 9000})
			s.now = s.now.Add(time.Second)
			next = s.next(1)
		}
		expect.Equal(t, name+": the next job", next[0].Seq, 1)
	}
}
