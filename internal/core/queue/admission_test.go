package queue

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// A job without a TTL of its own follows its queue's, whether it is fresh or backs off.
func TestJobsFollowAChangeOfTheQueuesTTL(t *testing.T) {
	for ttl, expired := range map[time.Duration]bool{0: false, time.Minute: true, time.Hour: false} {
		def := config.Queue{Levels: 1, AckWait: time.Minute, TTL: time.Minute}
		s := newStream(t, def)
		for range 2 {
			m := s.store("p0.a")
			m.Expires, m.ByQueue = s.now.Add(def.TTL), true
			s.announce(m)
		}
		s.settle(s.next(1)[0], Nack, 24*time.Hour)
		s.restart()
		s.fill()
		def.TTL = ttl
		s.q.Define(def)
		s.messages[1].Expires = map[bool]time.Time{true: s.now.Add(ttl)}[ttl > 0]
		s.list()
		s.fill()
		s.q.Due(s.now.Add(2 * time.Minute))
		if finished := &s.q.state.Finished; finished.Has(1) != expired || finished.Has(2) != expired {
			t.Errorf("with a TTL of %v, the job that backs off has expired: %t; the fresh one: %t", ttl, finished.Has(1), finished.Has(2))
		}
	}
}

func TestALookupPredictsWhatAdmissionDrops(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*stream, *Message)
		want   string
	}{
		"a waiting job":   {func(*stream, *Message) {}, journal.Expired},
		"one without TTL": {func(_ *stream, m *Message) { m.Expires = time.Time{} }, ""},
		"a placeholder":   {func(_ *stream, m *Message) { m.StandIn = "x" }, journal.Superfluous},
		"a running job":   {func(s *stream, _ *Message) { s.next(1) }, ""},
		"a retry":         {func(s *stream, _ *Message) { s.settle(s.next(1)[0], Nack, 0) }, journal.Expired},
		"a rejected job":  {func(s *stream, _ *Message) { s.settle(s.next(1)[0], Reject, 0) }, ""},
		"a cancelled job's copy": {func(s *stream, m *Message) {
			m.Delayed = "handle"
			s.q.delayed.End(&m.job().Job, journal.Cancelled)
		}, journal.Superfluous},
	} {
		s := newStream(t, retrying(1, 9))
		s.publish("p0.a")
		m, later := s.newest(), s.now.Add(time.Hour)
		m.Expires = s.now.Add(time.Minute)
		c.before(s, m)
		got := s.q.WouldEnd(later, m)
		if s.q.Admit(later, m); got != c.want || s.q.state.Finished.Has(m.Seq) != (got != "") {
			t.Errorf("%s: the prediction is %q, want %q; dropped: %t", name, got, c.want, s.q.state.Finished.Has(m.Seq))
		}
	}
}

func TestOnlyAWaitingStandInMakesAPublisherWait(t *testing.T) {
	for _, ended := range []bool{false, true} {
		s := newStream(t, fair(1))
		s.publish("p0.a")
		m := s.newest()
		m.StandIn, m.Expires = "x", s.now
		if ended {
			s.q.Remove(m, journal.Expired)
		}
		s.q.Admit(s.now, m)
		expect.Equal(t, "a delayed job is expected", s.q.IDs(s.now).StandingOf(Holder{Seq: 1, ID: "a:x"}).Expected, !ended)
	}
}

func TestASecondCopyOfADelayedJobWithoutAnIDDoesNotRun(t *testing.T) {
	s := newStream(t, fair(1))
	job := s.delayVersion(nil)
	job.ID = ""
	s.q.Enter(s.now, job)
	s.pass(time.Second)
	s.copyIn(job)
	s.copyIn(job)
	expect.Equal(t, "the first copy's fate", s.q.WouldEnd(s.now, s.messages[0]), "")
	expect.Equal(t, "the fate of the copy that has ended", s.q.WouldEnd(s.now, s.messages[1]), "")
	expect.Equal(t, "the time of its publish", s.messages[0].job().Published, start)
	s.wantStarts(s.next(2), 1)
}

func TestARunningJobIsNotPendingForAReplacement(t *testing.T) {
	s := newStream(t, fair(1))
	s.version("p0.a", 0)
	job := s.next(1)[0]
	var kinds []journal.Kind
	s.q.Observe(func(change Transition) { kinds = append(kinds, change.Op.Kind) })
	s.version("p0.a", 0)
	expect.Equal(t, "the observed operations", kinds, []journal.Kind{journal.Replace})
	expect.Equal(t, "the running job is pending", idHost{s.q}.Pending(1), false)
	s.settle(job, Nack, 0)
	s.wantStarts(s.next(2), 2)
}
