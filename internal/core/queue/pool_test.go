package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/backlog"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// cleanAll removes what the cleaner chooses, and fails if that includes an unfinished job.
func (s *stream) cleanAll() {
	op, _ := s.q.Clean(s.now, true, Litter{}, 2)
	s.messages = slices.DeleteFunc(s.messages, func(m *Message) bool {
		removed := m.Seq < op.Seq && journal.Covers(op.Line, m.Line) || slices.Contains(op.Seqs, m.Seq)
		if removed && !s.q.state.Finished.Has(m.Seq) {
			s.t.Fatalf("%+v removes the unfinished job %d", op, m.Seq)
		}
		return removed
	})
}

func TestPoolingChangesNeitherOrderNorStatus(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		def := fair(2)
		def.FairShare.By = rapid.SampledFrom([]string{config.ShareByTurns, config.ShareByCost, config.ShareByTime}).Draw(t, "by")
		plain, pooled := newStream(t, def), newStream(t, def)
		pooled.q.pooled.threshold = 0
		// Without pools, a tenant whose unread job is removed stays in the scheduler until its turn. That delays the moment
		// at which an empty level forgets its debts. So jobs are removed only from a level that never empties.
		removes := rapid.Bool().Draw(t, "removes")
		if removes {
			plain.publish(repeat(600, "p1.whale")...)
			pooled.publish(repeat(600, "p1.whale")...)
		}
		for range 150 {
			action, n := rapid.IntRange(0, 15).Draw(t, "action"), rapid.IntRange(0, 40).Draw(t, "n")
			key := fmt.Sprint("t", n)
			step := func(s *stream) string {
				switch action {
				case 0, 1:
					return s.order(n%4+1, 1)
				case 2:
					s.q.Control(api.QueueControls{PausedKeys: []api.PausedKey{{Key: key}}})
				case 3:
					if i := slices.IndexFunc(s.messages, func(m *Message) bool { return m.Seq == s.last-uint64(n) }); removes && i >= 0 && strings.HasPrefix(s.messages[i].Line, "p1.t") {
						s.q.Remove(s.messages[i], journal.Purged)
					}
				case 4:
					p := s.q.Profile(s.now, key)
					return fmt.Sprint(p.Waiting, p.Runnable)
				case 5:
					s.cleanAll()
				case 6:
					s.publish("p0." + key)
				default:
					s.publish("p1." + key)
				}
				return ""
			}
			status := func(s *stream) string {
				n := s.q.Numbers(s.now, 0)
				return fmt.Sprint(n.Total, n.Levels[0].Waiting, n.Levels[1].Waiting, n.Levels[1].Runnable, s.q.Size()-len(s.messages))
			}
			if want, got := step(plain)+" / "+status(plain), step(pooled)+" / "+status(pooled); got != want {
				t.Fatalf("with pools: %s; without: %s", got, want)
			}
		}
	})
}

func TestANewsletterKeepsFewTenantsInMemory(t *testing.T) {
	const tenants = 5 * backlog.Window
	s := newStream(t, fair(1))
	s.q.pooled.threshold = 100
	for i := range tenants {
		s.publish(fmt.Sprint("p0.user", i))
	}
	for next := uint64(1); next <= tenants; {
		if next == 1025 {
			s.restart()
		}
		got := s.next(512)
		for _, job := range got {
			if job.Seq != next {
				t.Fatalf("job %d came instead of %d", job.Seq, next)
			}
			next++
		}
		s.ack(got)
		if n := len(s.q.tenants); n > 2*backlog.Window || len(got) == 0 {
			t.Fatalf("before job %d, %d jobs came, and %d tenants have their full state", next, len(got), n)
		}
	}
	s.next(1)
	s.q.Chores(s.now)
	if n := len(s.q.tenants) + len(s.q.pooled.byKey); n > 0 || s.read > tenants+2*backlog.Window {
		t.Errorf("%d tenants are left, and %d messages were read", n, s.read)
	}
}

func TestCleaningSparesTheJobOfAPooledTenant(t *testing.T) {
	s := newStream(t, fair(1))
	s.q.pooled.threshold = 0
	s.publish("p0.a", "p0.b")
	s.publish(repeat(2000, "p0.user")...)
	for _, m := range s.messages[3:] {
		s.q.Remove(m, journal.Cancelled)
	}
	s.restart()
	if _, ok := s.q.pooled.byKey["user"]; !ok {
		t.Fatal("the tenant is not pooled")
	}
	s.cleanAll()
	if got := s.order(4, 1); got != "p0.a p0.b p0.user" {
		t.Errorf("then came %q", got)
	}
}

func TestUpperLevelsAreServedDuringTheListing(t *testing.T) {
	for _, threshold := range []int{0, defaultPoolThreshold} {
		s := newStream(t, fair(2))
		s.q.pooled.threshold = threshold
		s.publish("p1.retry")
		s.settle(s.next(1)[0], Nack, 0)
		for i := range 3 * maxPerStep {
			s.store(fmt.Sprint("p1.user", i))
		}
		s.store("p0.old")
		s.q.Forget()
		upper := NewListing(1, s.last, map[string]int{"p0.old": 1})
		upper.LimitTo(s.q.UpperFilters())
		s.q.Begin(s.now, upper)

		lower := 1 + 3*maxPerStep
		wantOnly := func(subject string) {
			t.Helper()
			if got := s.order(1, 1); got != subject {
				t.Fatalf("%q came instead of %q", got, subject)
			}
			s.publish("p1.user7", "p1.user999", fmt.Sprint("p1.new", lower))
			lower += 3
			s.fill()
			if got := s.q.Take(s.now, journal.Delivery{Boot: "b"}, 0, 1); len(got) > 0 || !s.q.HasWork(s.now) {
				t.Fatalf("the lower level has started %v, or counts as empty", got)
			}
		}
		wantOnly("p0.old")
		for all := s.listing(); !s.q.HasListing(); s.q.TakeIn(s.now, all) {
			s.now = s.now.Add(time.Millisecond)
			s.publish("p0.urgent")
			wantOnly("p0.urgent")
		}
		if s.q.Size() != len(s.messages) || s.q.waitingIn(0) != 0 {
			t.Errorf("%d of %d messages are counted, and %d urgent ones wait", s.q.Size(), len(s.messages), s.q.waitingIn(0))
		}
		if got := s.next(lower + 1); len(got) != lower || got[1].Line != "p1.user0" {
			t.Errorf("%d of %d jobs came, the second on %s", len(got), lower, got[1].Line)
		}
	}
}

// The second jobs of the first tenants fill the read-ahead window.
func TestPooledTenantsAreReadInBulkBesideAFullWindow(t *testing.T) {
	const busy, users = backlog.Window + 1000, 3000
	for _, listed := range []bool{false, true} {
		s := newStream(t, fair(1))
		s.q.pooled.threshold = 100
		for i := range 2 * busy {
			s.publish(fmt.Sprint("p0.busy", i/2))
		}
		for i := range users {
			s.publish(fmt.Sprint("p0.user", i))
		}
		if listed {
			s.restart()
		}
		if s.order(busy+users/2, 100); s.reads > 100 {
			t.Errorf("listed %t: %d reads", listed, s.reads)
		}
	}
}

func TestAnnouncedTenantsDoNotWaitForAReadThroughAWhale(t *testing.T) {
	s := newStream(t, fair(1))
	s.q.pooled.threshold = 0
	s.publish(repeat(10*backlog.Window, "p0.whale")...)
	s.order(1, 1)
	for i := range 100 {
		s.publish(fmt.Sprint("p0.user", i))
	}
	var got []Taken
	for range 3 {
		for _, r := range s.q.Reads() {
			s.answer(r)
		}
		got = append(got, s.q.Take(s.now, journal.Delivery{Boot: "b"}, 0, 1)...)
	}
	if len(got) == 0 || got[0].Key != "user0" {
		t.Errorf("after three round trips came %v", got)
	}
}

func TestAListingOfUpperLevelsCountsOnlyUnderItsDefinition(t *testing.T) {
	s := newStream(t, fair(2))
	filters := s.q.UpperFilters()
	expect.Equal(t, "the filters", filters, [][]string{{"d", "d.>", "p0", "p0.>", "0", "0.>"}})
	for _, defaultLevel := range []int{0, 1} {
		def := s.q.def
		def.DefaultPriority = defaultLevel
		s.q.Define(def)
		upper := s.listing()
		upper.LimitTo(filters)
		s.q.Begin(s.now, upper)
		expect.Equal(t, "the listing counts", s.q.HasUpperListing(), defaultLevel == 0)
	}
}

func TestPooledTenantsStayPooledAndCounted(t *testing.T) {
	for _, by := range []string{config.ShareByTurns, config.ShareByTime} {
		def := fair(1)
		def.FairShare.By = by
		s := newStream(t, def)
		s.q.pooled.threshold = 0
		s.publish("p0.first", "p0.representative")
		before := s.q.Footprint().Bytes
		s.publish("p0.c", "p0.d", "p0.e")
		s.list()
		expect.Equal(t, "their memory", s.q.Footprint().Bytes-before, 3*pooledTenantBytes)
		expect.Equal(t, "the waiting tenants", s.q.sched.waiting(), 5)
		s.messages = s.messages[:4]
		s.list()
		expect.Equal(t, "the pool after a job was deleted", len(s.q.pooled.byKey), 2)
	}
}

func TestAListedTenantIsCertainOfItsJobOnlyWithoutFinishedOnes(t *testing.T) {
	s := newStream(t, fair(1))
	s.q.pooled.threshold = 0
	s.publish("p0.a", "p0.b", "p0.finished", "p0.mixed", "p0.mixed", "p0.single")
	s.q.Cancel(s.messages[2])
	s.q.Cancel(s.messages[3])
	s.restart()
	for key, want := range map[string]bool{"finished": false, "mixed": false, "single": true} {
		if e, pooled := s.q.pooled.byKey[key]; !pooled || e.sole != want || s.q.pooled.pools[e.pool].announced {
			t.Errorf("%s: pooled is %t, with %+v", key, pooled, e)
		}
	}
}

func TestASubjectThatHasLostMessagesIsNotPooled(t *testing.T) {
	s := newStream(t, fair(1))
	s.q.pooled.threshold = 0
	s.publish("p0.first")
	expect.Equal(t, "an empty subject is pooled", s.q.poolListed("p0.empty", 0, 0), false)
	expect.Equal(t, "a negative count is pooled", s.q.poolListed("p0.negative", 1, -1), false)
}
