package queue

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

// lockStarts finishes the oldest running job and fills the free slots, n times. It returns the tenants of the jobs with a lock, in the
// order of their starts.
func (s *stream) lockStarts(slots, n int, pause time.Duration) string {
	var running []Taken
	var keys strings.Builder
	for range n {
		for _, m := range s.next(slots - len(running)) {
			if running = append(running, m); m.Lock != "" {
				keys.WriteString(m.Key)
			}
		}
		s.pass(pause)
		if len(running) > 0 {
			s.ack(running[:1])
			running = running[1:]
		}
	}
	return keys.String()
}

// pass lets time go by, with the leader's tick in each second.
func (s *stream) pass(d time.Duration) {
	for range d / time.Second {
		s.now = s.now.Add(time.Second)
		s.q.Listen(s.now)
		s.q.GiveUp(s.now)
	}
}

// withAContendedLock returns a queue in which tenants a and b wait for a lock, and the job that holds it.
func withAContendedLock(t *testing.T, def config.Queue) (*stream, []Taken) {
	s := newStream(t, def)
	s.locked(1, "p0.c", "x", 0)
	holder := s.next(1)
	s.locked(20, "p0.a", "x", 0)
	s.locked(300, "p0.b", "x", 0)
	s.next(1)
	return s, holder
}

func byCost() config.Queue {
	def := fair(1)
	def.FairShare.By = config.ShareByCost
	return def
}

func TestALockPassesOverATenantInDebt(t *testing.T) {
	s, holder := withAContendedLock(t, byCost())
	s.publishCosting(1, "p0.a", 500)
	s.publish(repeat(1000, "p0.c")...)
	s.ack(append(s.next(2), holder...))
	if got := s.lockStarts(1, 60, 0); len(got) < 8 || strings.Contains(got, "a") {
		t.Errorf("the lock went to %q in 60 starts", got)
	}
	if got := s.lockStarts(1, 600, 0); !strings.Contains(got, "a") {
		t.Errorf("after the debt was paid, the lock went to %q", got)
	}
}

// Such a tenant is in debt whenever the lock becomes free.
func TestATenantWithCostlyOtherJobsGetsTurnsAtALock(t *testing.T) {
	s, holder := withAContendedLock(t, byCost())
	s.publishCosting(50, "p0.a", 37)
	s.publish(repeat(1000, "p0.c")...)
	s.ack(append(s.next(2), holder...))
	if got := s.lockStarts(1, 600, 0); strings.Count(got, "a") < 3 || strings.Count(got, "b") < 3 {
		t.Errorf("the lock went to %q", got)
	}
}

// withFullSlots is withAContendedLock, with other jobs of tenant a that keep its two slots full.
func withFullSlots(t *testing.T) (s *stream, holder, running []Taken) {
	def := fair(1)
	def.ConcurrencyPerKey = 2
	s, holder = withAContendedLock(t, def)
	s.publish(repeat(1000, "p0.a")...)
	return s, holder, s.next(9)
}

func TestATenantWhoseSlotsAreAlwaysFullGetsTurnsAtALock(t *testing.T) {
	s, holder, running := withFullSlots(t)
	s.ack(slices.Concat(holder, running[:1]))
	if got := s.lockStarts(9, 200, 0); strings.Count(got, "a") != 20 || strings.Contains(strings.TrimRight(got, "b"), "bbb") {
		t.Errorf("the lock went to %q", got)
	}
}

func TestALockWaitsOnlyBrieflyForATenantWhoseJobsHang(t *testing.T) {
	s, holder, running := withFullSlots(t)
	s.ack(holder)
	holder = s.next(9) // b's, because a is passed over
	s.ack(running[:1])
	s.next(9) // a shows that its slots do become free, and these two jobs never end
	s.ack(holder)
	if got := s.next(9); len(got) > 0 {
		t.Fatalf("the lock was not kept for a: %v", lines(got))
	}
	s.pass(2 * time.Second)
	if got := s.lockStarts(9, 50, 0); got != strings.Repeat("b", 50) {
		t.Errorf("the lock went to %q", got)
	}
}

func TestAPauseEndsATenantsReservation(t *testing.T) {
	s, holder, running := withFullSlots(t)
	s.ack(holder)
	holder = s.next(9) // b's, because a is passed over
	s.ack(running[:1])
	s.next(9) // a starts another job, which earns it the reservation
	s.ack(holder)
	if got := s.next(9); len(got) > 0 {
		t.Fatalf("the lock was not kept for a: %v", lines(got))
	}
	s.q.Control(api.QueueControls{PausedKeys: []api.PausedKey{{Key: "a"}}})
	if got := s.lockStarts(9, 3, 0); got != "bbb" {
		t.Errorf("while a is paused, the lock went to %q", got)
	}
}

func TestALockWaitsLongerEachTimeForATenantWithLongJobs(t *testing.T) {
	s, holder, running := withFullSlots(t)
	s.ack(holder)
	for range 10 {
		for range 60 {
			s.ack(s.next(9)) // only b's jobs can start
			s.pass(time.Second)
		}
		s.ack(running[:1])
		got := s.next(1)
		for turn := 0; len(got) > 0 && got[0].Key == "b"; turn = testloop.Next(turn) { // a's next turn comes while b holds the lock
			own := s.next(1)
			s.ack(got)
			got = own
		}
		if got[0].Lock != "" {
			return
		}
		running = append(running[1:], got...)
	}
	t.Error("a has not got the lock in ten minutes")
}

func TestTheStarvationGuardAppliesToALock(t *testing.T) {
	for _, slots := range []int{1, 9} {
		def := fair(2)
		def.StarvationGuard = 10
		s := newStream(t, def)
		s.locked(300, "p0.h", "x", 0)
		s.locked(5, "p1.l", "x", 0)
		if got, want := s.lockStarts(slots, 33, 0), strings.Repeat("hhhhhhhhhhl", 3); got != want {
			t.Errorf("%d slots: the lock went to %s, want %s", slots, got, want)
		}
	}
}

func TestTheGuardDoesNotKeepALockForALevelThatCannotStart(t *testing.T) {
	def := fair(2)
	def.StarvationGuard, def.Limits.InFlight, def.Limits.Headroom = 2, 3, 1
	s := newStream(t, def)
	s.locked(1, "p1.first", "x", 0)
	s.locked(1, "p1.l", "x", 0)
	holder := s.next(9)
	s.publish("p1.long", "p1.long")
	long := s.next(9)
	s.locked(300, "p0.h", "x", 0)
	s.ack(holder)
	holder = s.next(9)                                         // this finds the other jobs of level 0 blocked
	for turn := 0; len(long) < 2; turn = testloop.Next(turn) { // only the guard lets the second one start beside a job of level 0
		s.publish("p0.other", "p0.other")
		if next := s.next(1); next[0].Key == "long" {
			long = append(long, next...)
		} else {
			s.ack(next)
		}
	}
	s.ack(holder)
	if got := s.lockStarts(9, 100, time.Second); strings.Count(got, "h") < 90 {
		t.Errorf("while long jobs left only the headroom, the lock went to %q", got)
	}
	s.ack(long)
	if got := s.lockStarts(9, 4, time.Second); !strings.Contains(got, "l") {
		t.Errorf("afterwards, the lock went to %q", got)
	}
}
