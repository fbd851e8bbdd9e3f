package queue

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestRetriesAreReadAheadInEqualPartsOfTheMemory(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	expect.Equal(t, "an empty queue needs memory", s.q.ReadsAhead(), false)
	s.inherit(9, "p0.a", journal.Past{})
	s.inherit(9, "p0.b", journal.Past{})
	s.q.LimitReadAhead(4 * defaultRereadSize)
	expect.Equal(t, "the tenants that wait for a read", len(s.q.rereads.pendingShares), 2)
	expect.Equal(t, "the reads", s.q.nextRereads(), []Read{{From: 1, Max: 1}, {From: 2, Max: 1}, {From: 10, Max: 1}, {From: 11, Max: 1}})
	expect.Equal(t, "retries need memory", s.q.ReadsAhead(), true)
}

func TestARetryIsForgottenOnlyIfTheStreamCertainlyLacksIt(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	s.inherit(1, "p0.a", journal.Past{})
	for _, certain := range []bool{false, true} {
		s.q.Got(Read{From: 1, Max: 1}, nil, certain)
		expect.Equal(t, "the job has ended", s.q.state.Finished.Has(1), certain)
	}
}

func TestAJobThatHasStartedLeavesNoPayloadAndNoTimer(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	s.locked(1, "p0.a", "", 0).Expires = s.now.Add(time.Hour)
	expect.Equal(t, "a backlog needs memory", s.q.ReadsAhead(), true)
	job := s.next(1)[0]
	expect.Equal(t, "the next timer", s.q.Due(s.now), time.Time{})
	s.settle(job, Nack, 0)
	s.fill()
	s.q.makeReady(1, suspected)
	expect.Equal(t, "a job that stays ready keeps its payload", s.q.ReadsAhead(), true)
	s.resume(job)
	expect.Equal(t, "a running job needs memory", s.q.ReadsAhead(), false)
}

func TestOnlyJobsThatAreAboutToGetALockStayInMemory(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	s.locked(9, "p0.a", "x", 3)
	s.publish("p0.b")
	running := s.wantStarts(s.next(9), 1, 10, 2, 3)
	s.ack([]Taken{running[0], running[2], running[3]})
	s.q.LimitReadAhead(2 * defaultRereadSize)
	s.q.refreshLockOffers()
	s.q.rereads.lastSize = defaultRereadSize / 2 // each tenant may read two messages ahead
	reads := s.q.nextRereads()
	expect.Equal(t, "the reads", reads, []Read{{From: 4, Max: 1}, {From: 5, Max: 1}})
	cached := func() []uint64 {
		s.pass(time.Second)
		return slices.Sorted(maps.Keys(s.q.rereads.fetched))
	}
	expect.Equal(t, "during the reads", cached(), []uint64{4, 5})
	s.settle(running[1], Nack, 0)
	for _, r := range append(reads, Read{From: 10, Max: 1}) {
		s.answer(r)
	}
	s.q.rereads.victim(5)
	expect.Equal(t, "during an eviction", cached(), []uint64{4, 5, 10})
	expect.Equal(t, "afterwards", cached(), []uint64{4, 10})
}

func TestATenantWithManyJobsThatCannotStartLetsOthersGoFirstAndIsStillRead(t *testing.T) {
	for name, prepare := range map[string]func(*stream){
		"fresh jobs": func(s *stream) { s.publish(repeat(5, "p0.a")...) },
		"retries":    func(s *stream) { s.inherit(5, "p0.a", journal.Past{}) },
	} {
		s := newStream(t, retrying(1, 9))
		prepare(s)
		for _, m := range s.messages[:4] { // two of these fill the window of a scan
			m.Kind, m.Size = "paused", scanUnit*scanWindow/2
		}
		s.pauseKinds("paused")
		s.publish("p0.b")
		s.q.LimitReadAhead(1) // nothing is read before its turn
		s.takeAt("w", AcceptsAlone)
		expect.Equal(t, name+" that were read before the other tenant's start", s.q.locks.countStopped("paused") < 4, true)
		expect.Equal(t, name+" that had kept their turn", s.q.locks.countStopped("paused") >= 2, true)
		s.wantStarts(s.next(9), 5)
		expect.Equal(t, "the length of the scan afterwards", s.q.locks.scanned, 0)
	}
}

func TestOnlySomeTenantsScanAtATime(t *testing.T) {
	s := newStream(t, fair(1))
	for range maxConcurrentScans + 1 {
		s.q.locks.scanning.PushBack(new(share))
	}
	expect.Equal(t, "the scans", len(maps.Collect(s.q.locks.scans)), maxConcurrentScans)
}
