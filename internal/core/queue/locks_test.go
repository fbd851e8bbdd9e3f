package queue

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

// locked stores n jobs with a lock, and returns the last one.
func (s *stream) locked(n int, line, lock string, limit int) (m *Message) {
	for range n {
		m = s.store(line)
		m.Lock, m.LockLimit = lock, limit
		s.q.Stored(line, m.Mark(), "")
	}
	return m
}

// drain takes all jobs that can start, acks them together, and repeats that. It returns the lines of each round.
func (s *stream) drain() string {
	var rounds []string
	for got := s.next(1000); len(got) > 0; got = s.next(1000) {
		var lines []string
		for _, m := range got {
			lines = append(lines, m.Line)
		}
		rounds = append(rounds, strings.Join(lines, "+"))
		s.ack(got)
	}
	return strings.Join(rounds, " ")
}

func TestAFreedLockGoesToTheHighestLevelAndThereByTurns(t *testing.T) {
	for _, def := range []config.Queue{fair(2), {Levels: 2}} {
		s := newStream(t, def)
		s.locked(2, "p1.low", "x", 0)
		holder := s.next(9)
		s.locked(3, "p0.a", "x", 0)
		s.locked(2, "p0.b", "x", 0)
		s.locked(1, "p0.c", "x", 0)
		if got := s.next(9); len(holder) != 1 || len(got) != 0 {
			t.Fatalf("%d and %d jobs have started", len(holder), len(got))
		}
		s.ack(holder)
		if got := s.drain(); got != "p0.a p0.b p0.c p0.a p0.b p0.a p1.low" {
			t.Errorf("fair share %t: %s", def.FairShare.Enabled, got)
		}
	}
}

// The scheduler would always prefer the tenant that has nothing else to do.
func TestABusyTenantGetsItsTurnAtALock(t *testing.T) {
	s := newStream(t, fair(1))
	s.locked(20, "p0.idle", "x", 0)
	own := s.locked(1, "p0.busy", "x", 0)
	s.publish(repeat(100, "p0.busy")...)
	for range 3 {
		s.ack(s.next(4))
	}
	if !s.q.state.Finished.Has(own.Seq) {
		t.Error("the busy tenant's job still waits")
	}
}

func TestALockPassesOverAPausedTenant(t *testing.T) {
	s := newStream(t, fair(1))
	s.locked(2, "p0.a", "x", 0)
	holder := s.next(9)
	s.locked(2, "p0.b", "x", 0)
	s.next(9)
	s.ack(holder) // a has the offer now
	s.q.Control(api.QueueControls{PausedKeys: []api.PausedKey{{Key: "a"}}})
	if got := s.drain(); got != "p0.b p0.b" {
		t.Errorf("while a is paused: %s", got)
	}
	s.q.Control(api.QueueControls{})
	if got := s.drain(); got != "p0.a" {
		t.Errorf("afterwards: %s", got)
	}
}

func TestACompletionJobWaitsForAllChildren(t *testing.T) {
	s := newStream(t, fair(1))
	s.locked(200, "p0.a", "import", api.MaxLockLimit)
	last := s.locked(1, "p0.a", "import", 0)
	later := s.locked(1, "p0.a", "import", api.MaxLockLimit)
	children := s.next(300)
	s.ack(children[3:])
	s.settle(children[0], Nack, time.Hour)
	s.settle(children[1], Reject, 0)
	s.q.Cancel(children[2].Message)
	s.restart()
	s.q.DeadLettered(children[1].Seq)
	s.q.Remove(children[0].Message, journal.Cancelled)
	if got := s.next(9); len(children) != 200 || len(got) > 0 {
		t.Fatalf("%d children; %d more have started beside a cancelled one that has its slot", len(children), len(got))
	}
	if h := s.q.Locks().HeldBack(last); h == nil || h.Because != api.HeldByLock || h.Holder != children[2].Seq || h.Waiting != 2 {
		t.Errorf("held back: %+v", h)
	}
	r, _ := s.q.jobs.Delivery(children[2].Seq)
	s.q.Settle(s.now, &Settlement{Seq: children[2].Seq, Delivery: r.Token(), Result: Ack})
	if got := s.next(9); len(got) != 2 || got[0].Seq != last.Seq || got[1].Seq != later.Seq {
		t.Errorf("got %+v", got)
	}
}

func TestABlockedJobUsesNothingAndIsShown(t *testing.T) {
	def := fair(1)
	def.Limits.Rate, def.Limits.Burst = config.Rate{Starts: 1, Per: time.Hour}, 3
	s := newStream(t, def)
	s.locked(50, "p0.a", "x", 0)
	s.publish("p0.a")
	if got := s.next(9); len(got) != 2 || got[1].Seq != 51 {
		t.Fatalf("got %+v", got)
	}
	outs := slices.DeleteFunc(s.effects().Ops, func(op journal.Op) bool { return op.Kind == journal.Use })
	n := s.q.Numbers(s.now, 1)
	if len(outs) != 2 || n.Levels[0].Waiting != 49 || n.Levels[0].Runnable != 0 || len(n.Held) != 1 || n.Held[0].Because != api.HeldByLock {
		t.Errorf("%d operations; %+v, held %+v", len(outs), n.Levels[0], n.Held)
	}
	if _, r, known := s.q.Oldest(0); known || r.From != 2 {
		t.Errorf("the oldest waiting job: %+v", r)
	}
}

// A plain NATS publisher is not refused, and a queue can get ordered_keys while such jobs wait.
func TestNothingOvertakesABlockedJobOfAnOrderedKey(t *testing.T) {
	def := fair(1)
	def.OrderedKeys = true
	s := newStream(t, def)
	s.locked(1, "p0.a", "x", 0)
	s.locked(1, "p0.b", "x", 0)
	s.publish("p0.b")
	if got := s.drain(); got != "p0.a p0.b p0.b" {
		t.Errorf("got %s", got)
	}
}

func TestABlockedJobThatTheStreamHasLostIsForgotten(t *testing.T) {
	s := newStream(t, fair(1))
	s.locked(5, "p0.a", "x", 0)
	holder := s.next(9)
	s.messages = slices.Delete(s.messages, 1, 3)
	s.ack(holder)
	if got := s.next(9); len(got) != 1 || got[0].Seq != 4 {
		t.Fatalf("got %+v", got)
	}
	s.messages = nil // an operator has purged the stream
	s.q.Begin(s.now, NewListing(6, 5, nil))
	if s.next(1); len(s.q.state.Locks)+s.q.locks.table.Contending() > 0 || s.q.Size() != 0 {
		t.Errorf("locks are in use: %t; %d jobs are counted", len(s.q.state.Locks)+s.q.locks.table.Contending() > 0, s.q.Size())
	}
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestAFloodOfBlockedJobsIsSmallAndHoldsNobodyUp(t *testing.T) {
	const flood = 100_000
	s := newStream(t, fair(1))
	s.locked(flood, "p0.whale", "x", 0)
	s.publish("p0.whale")
	free := s.last
	s.next(1)
	for _, leader := range []string{"the first leader", "its successor"} {
		before, read := liveHeap(), s.read
		s.publish("p0.other")
		var got []Taken
		for turn := 0; len(got) == 0; turn = testloop.Next(turn) { // one round of reads at a time
			for _, r := range s.q.Reads() {
				s.answer(r)
			}
			got = s.q.Take(s.now, journal.Delivery{Boot: "b", Take: 1}, 0, 1)
		}
		if read = s.read - read; got[0].Key != "other" || read > 4*scanWindow {
			t.Errorf("%s: %s got the next turn, after %d jobs were read", leader, got[0].Key, read)
		}
		s.ack(got)
		if got = s.next(9); len(got) != 1 || got[0].Seq != free {
			t.Fatalf("%s: the whale's free job has not started: %+v", leader, got)
		}
		s.ack(got)
		if grown := liveHeap() - before; grown > 12<<20 || len(takeAndReset(&s.effects().Ops)) > 10 {
			t.Errorf("%s has grown by %d KiB, or has journalled blocked jobs", leader, grown>>10)
		}
		s.publish("p0.whale")
		free = s.last
		s.restart()
	}
}

func TestManyLocksAreFreedOneByOne(t *testing.T) {
	s := newStream(t, fair(1))
	for range 2 {
		for i := range 5000 {
			s.locked(1, "p0.a", fmt.Sprint(i), 0)
		}
	}
	for round := range 2 {
		var got []Taken
		for some := s.next(500); len(some) > 0; some = s.next(500) {
			got = append(got, some...)
		}
		if len(got) != 5000 {
			t.Fatalf("round %d: %d have started", round, len(got))
		}
		s.ack(got)
	}
}

func TestUrgentJobsDoNotUseUpTheSlotsForWhichALockWaits(t *testing.T) {
	def := fair(2)
	def.Limits.InFlight, def.Limits.Headroom = 3, 1
	s := newStream(t, def)
	s.publish("p0.a", "p0.a")
	urgent := s.next(2)
	expect.Equal(t, "beside urgent jobs", s.q.locks.isHeldByHeadroom(1), false)
	s.ack(urgent)
	s.publish("p1.a", "p1.a")
	s.next(2)
	expect.Equal(t, "beside the level's own jobs", s.q.locks.isHeldByHeadroom(1), true)
	expect.Equal(t, "the highest level", s.q.locks.isHeldByHeadroom(0), false)
}

func TestAJobThatIsOfferedALockWaitsForOlderJobsToBeRead(t *testing.T) {
	s := newStream(t, fair(1))
	s.locked(1, "p0.a", "x", 1)
	s.inherit(1, "p0.a", journal.Past{}).Lock = "x"
	s.q.Got(Read{From: 2}, []*Message{s.newest()}, true)
	s.wantStarts(s.q.Take(s.now, journal.Delivery{Boot: "b", Take: 1}, 0, 1))
	expect.Equal(t, "the job that goes before the backlog", s.q.shares[shareKey{0, "a"}].toReread(), 0)
	s.wantStarts(s.next(2), 1)
}
