package queue

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/core/storage"
	"github.com/fairlead/fairlead/agent/journal"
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
		if want := min(21+second, 30); started != want {
			t.Fatalf("%d jobs have started after %d s, want %d", started, second, want)
		}
		s.now = s.q.Due(s.now)
	}
	if held := s.q.HeldBack(s.now, 1); len(held) != 1 || held[0].Because != api.HeldByStorage || !strings.Contains(held[0].Says, "max_retrying") {
		t.Errorf("held back: %+v", held)
	}
	s.publish(repeat(20, "p0.quiet")...)
	for _, c := range []struct {
		after time.Duration
		want  int
	}{{0, 20}, {time.Minute, 30}, {time.Second, 30}} { // the quiet tenant's jobs, then the sleepers, and then the rest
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
	s.report(api.StoreDead, storage.FarAbove)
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

func TestALastAttemptWaitsForRoomInTheDeadLetters(t *testing.T) {
	s := sharingStorage(t)
	s.publish("p0.busy")
	job := s.next(1)[0]
	s.report(api.StoreDead, storage.FarAbove)
	s.end(job, Settlement{Result: Nack})
	s.end(s.resume(job), Settlement{Result: Nack})
	if len(s.next(1)) != 0 {
		t.Fatal("the last attempt has started")
	}
	s.report(api.StoreDead, 0)
	if s.now = s.now.Add(2 * lastAttemptDelay); s.resume(job).Attempt != 3 {
		t.Error("the wait has used an attempt")
	}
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
