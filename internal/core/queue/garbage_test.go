package queue

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestInheritedAgesLetANewLeaderRemoveOldIDs(t *testing.T) {
	def := fair(1)
	def.DedupWindow = time.Hour
	s := newStream(t, def)
	expect.Equal(t, "an empty queue needs ages", s.q.NeedsAges(s.now), false)
	s.publish("p0.a", "p0.a")
	s.messages[0].ID, s.messages[1].ID = "old", "new"
	s.drain()
	s.q.NoteAge(journal.Mark{Seq: 1, At: s.now.Add(time.Second - time.Hour)})
	for _, want := range []int{2, 1} {
		s.clean(false, tolerant)
		expect.Equal(t, "the stored messages", len(s.messages), want)
		s.now = s.now.Add(time.Second)
	}
	expect.Equal(t, "the samples of two seconds", len(s.q.cleaner.ages.observed), 1)
	expect.Equal(t, "a new leader needs ages", s.q.NeedsAges(s.now), true)
	expect.Equal(t, "it needs them after a window", s.q.NeedsAges(start.Add(time.Hour)), false)
}

func TestFinishedJobsBehindAWaitingOneAreToleratedUpToHalfOfTheStream(t *testing.T) {
	for finished, cleaned := range map[int]bool{20: false, 21: true} {
		s := newStream(t, fair(1))
		s.publish(repeat(20+finished, "p0.a")...)
		s.fill()
		for _, m := range s.messages[20:] {
			s.q.Cancel(m)
		}
		expect.Equal(t, fmt.Sprint(finished, " are cleaned"), len(s.clean(false, Litter{Some: 10, Most: 100})) > 0, cleaned)
	}
}

func TestAFruitlessSurveyIsRepeatedOnlyAfterMoreJobsHaveFinished(t *testing.T) {
	s := behindARunningJob(t, repeat(5, "p0.a")...)
	s.clean(false, Litter{Some: 10, Most: 100})
	expect.Equal(t, "the finished jobs at the next survey", s.q.cleaner.nextSurvey, 15)
}

func TestAPurgeFarFromTheEndWaitsUntilDeletesHaveFallenBehind(t *testing.T) {
	const finished = minPurgeCount
	for _, c := range []struct {
		line     string
		distance uint64
		most     int
		want     string // the filter of the purge, or "" for single deletes
	}{
		{"p0.a", maxPurgeDistance, 2 * finished, "p0.a"},
		{"p0.a", maxPurgeDistance + 1, 2 * finished, ""},
		{"p0.a", maxPurgeDistance + 1, 2*finished - 1, "p0.a"},
		{"d.a", maxPurgeDistance, 2 * finished, "d.>"},
		{"d.a", maxPurgeDistance + 1, 2*finished - 1, ""},
	} {
		s := newStream(t, config.Queue{Levels: 2, DefaultPriority: 1, FairShare: config.FairShare{Enabled: true}})
		s.publish("p0.running")
		s.next(1)
		s.publish(repeat(finished, c.line)...)
		s.drain()
		s.last = 1 + c.distance
		s.publish("p0.newest")
		s.fill()
		op, more := s.q.Clean(s.now, true, Litter{Most: c.most}, 4)
		if op.Line != c.want || !more || c.want != "" && op.Seq != finished+2 {
			t.Errorf("%+v: got %+v, and more is %t", c, op, more)
		}
	}
}

func TestOneStepOfCleaningExaminesABoundedNumberOfMessages(t *testing.T) {
	s := newStream(t, fair(1))
	for seq := range uint64(maxSurveyed + 1) {
		s.q.state.Apply(&journal.Op{Kind: journal.Done, Seq: seq + 1, Line: "p0.a", Plain: true})
	}
	s.q.lineOf("p0.a")
	examined := 0
	s.q.cleaner.survey(func(uint64, journal.Remain) bool { examined++; return false }, 1)
	expect.Equal(t, "the examined messages", examined, maxSurveyed)
	for _, wantMore := range []bool{true, false} {
		_, more := s.q.Clean(s.now, false, tolerant, 1)
		expect.Equal(t, "another step is needed", more, wantMore)
	}
}

func TestRetriesCountTowardsRecordingWhereTheBacklogBegins(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	s.publish(repeat(9, "p0.a")...)
	s.ack(s.next(2))
	for _, want := range []uint64{0, 5} {
		s.settle(s.next(1)[0], Nack, time.Hour)
		s.q.NoteBegins(3)
		expect.Equal(t, "the recorded beginning", s.q.state.Begins["p0.>"], want)
	}
}

func TestOnlyAMessageWithoutAnIDIsRemovedWithinTheDedupWindow(t *testing.T) {
	def := fair(1)
	def.DedupWindow = time.Hour
	s := newStream(t, def)
	s.publish(repeat(5, "p0.a")...)
	s.messages[0].ID, s.messages[2].ID, s.messages[4].StandIn = "one", "two", "three"
	for _, m := range s.messages[:2] {
		s.q.DeadLetter(m, Rejected)
		s.q.DeadLetter(m, MaxAttempts)
		expect.Equal(t, "the reason of a job that has failed twice", s.q.state.Back[m.Seq].Final, Rejected)
		s.q.DeadLettered(m.Seq)
	}
	for _, m := range s.messages[2:] {
		s.q.Cancel(m)
		ops := s.effects().Ops
		expect.Equal(t, "the end is hidden from users", ops[len(ops)-1].Unseen, m.StandIn != "")
	}
	expect.Equal(t, "the removals", s.clean(false, Litter{NoPurges: true}), []journal.Op{{Kind: journal.Clean, Seqs: []uint64{2, 4}}})
}

func TestMessagesThatWereDeletedInAFullStoreLeaveTheJournalInBatches(t *testing.T) {
	s := behindARunningJob(t, repeat(8, "p0.a")...)
	for range 2 { // a deletion that fails is repeated
		s.q.NoteDeleted([]uint64{3, 4, 5, 6, 7, 8})
	}
	op, _ := s.q.Clean(s.now, true, Litter{}, 2)
	expect.Equal(t, "the removal while space is short", op.Seqs, []uint64{2, 3})
	expect.Equal(t, "the later removals", s.clean(false, tolerant), []journal.Op{
		{Kind: journal.Clean, Seqs: []uint64{4, 5, 6, 7}}, {Kind: journal.Clean, Seqs: []uint64{8}},
	})
}
