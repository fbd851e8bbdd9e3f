package queue

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// quarantine makes all jobs of tenant a run alone.
func (s *stream) quarantine() {
	s.q.advance(s.now)
	a := s.q.accounts.get("a")
	a.Blame, a.Crashed = warningScore+quarantineJobs, s.q.at
	s.q.saveAccount("a", a)
}

// nextAtABusyWorker takes up to n jobs that need no isolation.
func (s *stream) nextAtABusyWorker(n int) (got []Taken) {
	for len(got) < n {
		before := s.reads
		s.take++
		if m, ok := s.q.Next(s.now, &Taker{Boot: "b", Take: s.take, Accepts: AcceptsShared}); ok {
			got = append(got, m)
		} else if s.fill(); s.reads == before {
			break
		}
	}
	return got
}

func (s *stream) wantStarts(got []Taken, want ...uint64) []Taken {
	s.t.Helper()
	var seqs []uint64
	for _, m := range got {
		seqs = append(seqs, m.Seq)
	}
	if !slices.Equal(seqs, want) {
		s.t.Fatalf("the jobs %v have started, want %v", seqs, want)
	}
	return got
}

// withAnIsolatedJob returns a queue in which job 1 waits to run alone. It is on p1.a, and needs the lock x with a limit of 1.
func withAnIsolatedJob(t *testing.T, fairShare bool) *stream {
	t.Helper()
	def := fair(2)
	def.FairShare.Enabled = fairShare
	s := newStream(t, def)
	s.locked(1, "p1.a", "x", 1)
	s.quarantine()
	s.wantStarts(s.nextAtABusyWorker(9))
	return s
}

func TestAJobThatWaitsToRunAloneKeepsItsOrderWithinALock(t *testing.T) {
	for _, fairShare := range []bool{true, false} {
		for _, limit := range []int{1, 3} {
			t.Run(fmt.Sprintf("fair share %t, limit %d", fairShare, limit), func(t *testing.T) {
				s := withAnIsolatedJob(t, fairShare)
				s.now = s.now.Add(2 * crashRetention) // the quarantine ends
				s.locked(1, "p1.a", "x", limit)
				s.locked(1, "p1.a", "y", limit)
				s.wantStarts(s.nextAtABusyWorker(9), 3)
				s.ack(s.wantStarts(s.next(1), 1))
				s.wantStarts(s.nextAtABusyWorker(9), 2)
			})
		}
	}
}

func TestANewLeaderKeepsAnIsolatedJobsOrderWithinALock(t *testing.T) {
	for _, fairShare := range []bool{true, false} {
		s := withAnIsolatedJob(t, fairShare)
		s.restart()
		s.locked(5, "p1.a", "x", 3)
		s.wantStarts(s.nextAtABusyWorker(9))

		s.now = s.now.Add(2 * crashRetention) // the quarantine ends
		s.restart()
		s.wantStarts(s.nextAtABusyWorker(9), 1, 2, 3)
	}
}

func TestAJobThatWaitsToRunAloneKeepsItsTurnForALock(t *testing.T) {
	s := withAnIsolatedJob(t, true)
	s.locked(1, "p1.b", "x", 1)
	s.wantStarts(s.nextAtABusyWorker(9))
	s.ack(s.wantStarts(s.next(9), 1))
	s.wantStarts(s.next(9), 2)
}

func TestAJobThatWaitsToRunAloneObeysItsLockLimit(t *testing.T) {
	for name, compete := range map[string]func(*stream){
		"a higher limit": func(s *stream) { s.locked(1, "p1.b", "x", 3) },
		"a higher level": func(s *stream) { s.locked(1, "p0.b", "x", 1) },
		"a new leader": func(s *stream) {
			s.restart()
			s.locked(1, "p1.b", "x", 1)
		},
		"a pause": func(s *stream) {
			s.q.Control(api.QueueControls{PausedKeys: []api.PausedKey{{Key: "a"}}})
			s.locked(1, "p1.b", "x", 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := withAnIsolatedJob(t, true)
			compete(s)
			holder := s.wantStarts(s.nextAtABusyWorker(9), 2)
			s.q.Control(api.QueueControls{})
			s.publish("p1.a")
			s.ack(s.wantStarts(s.next(9), 3))
			s.wantStarts(s.next(9))
			s.ack(holder)
			if got := s.wantStarts(s.next(9), 1)[0]; got.Isolation != journal.Alone || got.Attempt != 1 {
				t.Errorf("the job has isolation %d in attempt %d, and should run alone in its first", got.Isolation, got.Attempt)
			}
		})
	}
}

func TestOtherJobsGetTheirTimeAfterADrainForAJobThatLostItsLock(t *testing.T) {
	s := withAnIsolatedJob(t, true)
	s.locked(1, "p0.b", "x", 1)
	holder := s.wantStarts(s.nextAtABusyWorker(9), 2)
	if s.q.Advise(s.now, "b") != Drain {
		t.Fatal("no worker is being drained")
	}
	s.wantStarts(s.next(9))
	s.ack(holder)
	s.wantStarts(s.nextAtABusyWorker(9))
	if s.q.Advise(s.now, "b") == Drain {
		t.Error("the worker is drained again without a rest")
	}
}

// A journal can name a lock in the operation that isolates a job.
func TestAnIsolatedJobKeepsALockThatTheJournalGivesIt(t *testing.T) {
	s := newStream(t, fair(1))
	s.locked(2, "p0.a", "x", 1)
	s.q.state.Apply(&journal.Op{Kind: journal.Back, Seq: 1, Line: "p0.a", Lock: "x", Past: journal.Past{Isolation: journal.Alone}})
	s.restart()
	s.wantStarts(s.nextAtABusyWorker(9))
	s.ack(s.wantStarts(s.next(9), 1))
	s.wantStarts(s.next(9), 2)
}

func TestAnOfferedLockStaysWithAJobThatIsThenIsolated(t *testing.T) {
	s := newStream(t, fair(1))
	s.locked(1, "p0.c", "x", 1)
	holder := s.next(1)
	for _, line := range []string{"p0.a", "p0.b"} {
		s.locked(1, line, "x", 1)
		s.wantStarts(s.next(1))
	}
	s.quarantine()
	s.ack(holder)
	s.wantStarts(s.nextAtABusyWorker(9))
	s.wantStarts(s.next(9), 2)
}

func TestAnOlderJobWhoseDelayHasEndedGetsALockBeforeAnIsolatedJob(t *testing.T) {
	s := newStream(t, fair(1))
	m := s.store("p0.a")
	m.Lock, m.Delay = "x", time.Second
	s.list()
	s.locked(1, "p0.a", "x", 1)
	s.quarantine()
	s.wantStarts(s.nextAtABusyWorker(9))
	s.now = s.now.Add(time.Second)
	s.ack(s.wantStarts(s.next(9), 1))
	s.wantStarts(s.next(9), 2)
}
