package queue

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
)

func (s *stream) ofKind(n int, line, kind string) {
	for range n {
		s.locked(1, line, "", 0).Kind = kind
	}
}

func (s *stream) pauseKinds(kinds ...string) {
	var set api.QueueControls
	for _, kind := range kinds {
		set.PausedKinds = append(set.PausedKinds, api.PausedKind{Kind: kind})
	}
	if s.q.Control(set); !s.q.HasListing() {
		s.list()
	}
}

func TestAPausedKindIsReadOnceAndIsNotRunnable(t *testing.T) {
	s := newStream(t, fair(1))
	s.ofKind(20_000, "p0.a", "mail")
	s.pauseKinds("mail")
	s.next(1)
	n, read := s.q.Numbers(s.now, 5), s.read
	if len(n.Held) != 1 || n.Held[0].Kind != "mail" || n.Held[0].Because != HeldByPause || n.Held[0].Waiting != 20_000 || n.Levels[0].Runnable != 0 {
		t.Errorf("held: %+v, levels: %+v", n.Held, n.Levels)
	}
	if s.q.Tight() || len(s.q.state.Locks)+s.q.locks.table.Contending() > 0 {
		t.Error("the pause counts as a lock")
	}
	s.ofKind(1, "p0.a", "sms")
	if got := s.next(9); len(got) != 1 || got[0].Kind != "sms" || s.read > read+1 {
		t.Errorf("%d jobs started after %d more reads", len(got), s.read-read)
	}
	s.pauseKinds()
	if got := s.next(1); len(got) != 1 || got[0].Seq != 1 || got[0].Attempt != 1 {
		t.Errorf("after the resume: %+v", got)
	}
}

func TestRetriesOfAPausedKindHoldNobodyUp(t *testing.T) {
	s := newStream(t, fair(2))
	s.ofKind(10_000, "p0.a", "mail")
	for _, job := range s.next(10_000) {
		s.settle(job, Nack, 0)
	}
	s.restart()
	s.pauseKinds("mail")
	s.publish("p1.b")
	read := s.read
	if got := s.next(1); len(got) != 1 || got[0].Key != "b" || s.read-read > 1000 {
		t.Errorf("got %v after %d reads", lines(got), s.read-read)
	}
	s.publish("p0.a")
	if got := s.next(9); len(got) != 1 || got[0].Kind != "" {
		t.Errorf("behind the retries: %v", lines(got))
	}
}

func TestNothingOvertakesAPausedKindInAnOrderedQueue(t *testing.T) {
	for _, retry := range []bool{false, true} {
		s := newStream(t, config.Queue{OrderedKeys: true})
		if s.ofKind(1, "p0.a", "mail"); retry {
			s.settle(s.next(1)[0], Nack, 0)
		}
		s.publish("p0.a", "p0.b")
		s.pauseKinds("mail")
		if got := s.drain(); got != "p0.b" {
			t.Errorf("during the pause: %s", got)
		}
		s.pauseKinds()
		if got := s.next(9); len(got) != 1 || got[0].Seq != 1 {
			t.Errorf("after it: %+v", got)
		}
	}
}

func TestAJobOfAPausedKindNeitherGivesWayNorResumes(t *testing.T) {
	def := fair(2)
	def.Steps = &config.Steps{GiveWay: time.Second}
	s := newStream(t, def)
	s.ofKind(1, "p1.a", "mail")
	job := s.next(1)[0]
	s.publish("p0.b")
	s.now = s.now.Add(time.Second)
	if s.pauseKinds("mail"); s.q.GiveWay(s.now, job.Seq) {
		t.Error("it gives way, and could not return")
	}
	if s.pauseKinds("sms"); !s.q.GiveWay(s.now, job.Seq) {
		t.Error("the pause of another kind keeps it from giving way")
	}

	s = newStream(t, withBudget(true, config.CostRate{Cost: 1, Per: time.Hour}, 0))
	s.ofKind(1, "p0.a", "mail")
	job = s.next(1)[0]
	s.end(job, Settlement{Pause: journal.Stopped})
	if s.pauseKinds("mail"); len(s.next(1)) > 0 {
		t.Error("it resumes beside a spent budget")
	}
	s.pauseKinds()
	s.resume(job)
}

func TestKindsAreCounted(t *testing.T) {
	s := newStream(t, fair(1))
	s.ofKind(3, "p0.a", "mail")
	s.publish("p0.a")
	got := s.next(4)
	s.now = s.now.Add(2 * time.Second)
	s.ack(got[:1])
	s.settle(got[1], Nack, time.Hour)
	want := api.KindStat{Kind: "mail", Running: 1, Started: 3, Ended: 2, Failed: 1, WorkerSeconds: 6, FailureRate: 0.5, MeanSeconds: 2, Share: 0.75}
	if kinds := s.q.Numbers(s.now, 0).Kinds; len(kinds) != 1 || kinds[0] != want {
		t.Errorf("got %+v, want %+v", kinds, want)
	}
	for i := range api.MaxKinds + 9 {
		s.ofKind(1, "p0.a", fmt.Sprint("k", i))
	}
	s.drain()
	if kinds := s.q.Numbers(s.now, 0).Kinds; len(kinds) != api.MaxKinds+1 || kinds[1].Kind != api.OtherKinds || kinds[1].Started != 10 {
		t.Errorf("%d rows, and the second is %+v", len(kinds), kinds[1])
	}
}

func TestWakeEndsOnlyBackoffsAndSnoozes(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(2*maxPerStep, "p0.a")...)
	s.publish("p0.b")
	s.locked(1, "p0.a", "", 0).Delay = time.Hour
	for _, job := range s.next(3 * maxPerStep) {
		how := []Settlement{{Result: Nack}, {Result: Snooze}, {Pause: journal.Sleeping}, {Pause: journal.ForSignal}}[job.Seq%4]
		how.Delay = time.Hour
		s.end(job, how)
	}
	var total Woken
	for rest, calls := (&Wake{Key: new("a")}), 0; rest != nil && calls < 9; calls++ {
		done := s.q.Wake(s.now, *rest)
		total, rest = Woken{Woken: total.Woken + done.Woken, Sleeping: total.Sleeping + done.Sleeping, Delayed: total.Delayed + done.Delayed}, done.Rest
	}
	s.restart()
	if got := s.next(3 * maxPerStep); total != (Woken{Woken: maxPerStep, Sleeping: maxPerStep, Delayed: 1}) || len(got) != maxPerStep || got[0].Attempt != 1 || got[1].Attempt != 2 {
		t.Errorf("%+v, and %d jobs started", total, len(got))
	}
}
