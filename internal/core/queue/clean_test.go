package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

var some = Litter{Some: 10, Most: 1000}

// clean carries out what Clean decides, as the leader does, and returns the operations.
func (s *stream) clean(all bool, garbage Litter) (ops []journal.Op) {
	s.t.Helper()
	for more, turn := true, 0; more; turn = testloop.Next(turn) {
		var op journal.Op
		if op, more = s.q.Clean(s.now, all, garbage, 4); op.Kind != journal.Clean {
			break
		}
		ops = append(ops, op)
		s.messages = slices.DeleteFunc(s.messages, func(m *Message) bool {
			gone := m.Seq < op.Seq && journal.Covers(op.Line, m.Line) || slices.Contains(op.Seqs, m.Seq)
			if gone && !s.q.state.Finished.Has(m.Seq) {
				s.t.Fatalf("message %d is removed, and not finished: %+v", m.Seq, op)
			}
			return gone
		})
	}
	return ops
}

// interleaved is a stream of messages without ids, in the levels in turn.
func interleaved(t tb, n int) *stream {
	s := newStream(t, fair(3))
	for i := range n {
		s.publish([]string{"p0.a", "p1.a", "p2.a"}[i%3])
	}
	return s
}

// finish has apps finish n messages that are known to have no id.
func (s *stream) finish(n int) {
	s.t.Helper()
	s.now = s.now.Add(s.q.def.DedupWindow + 2*markInterval) // their ids are of no use any more
	s.clean(false, Litter{Some: 1 << 30, Most: 1 << 30})
	s.order(n, 8)
}

// What is finished stays among unfinished messages while a backlog is worked off, and then goes with one request.
func TestABacklogIsCleanedOnce(t *testing.T) {
	s := interleaved(t, 300)
	s.finish(200)
	if ops := s.clean(false, some); len(s.messages) < 290 {
		t.Errorf("%d messages are left after %+v, and a third still waits", len(s.messages), ops)
	}
	s.finish(100)
	if ops := s.clean(false, some); len(ops) != 1 || len(s.messages) > 0 {
		t.Errorf("%d messages are left after %+v", len(s.messages), ops)
	}
}

// A level that is busy in front of one that waits for long is cleaned by itself; what an app still has of it stays.
func TestABusyLevelIsCleaned(t *testing.T) {
	s := newStream(t, fair(2))
	s.publish(repeat(200, "p1.a")...)
	removals := 0
	for range 20 {
		s.publish(repeat(10, "p0.a")...)
		s.finish(10)
		if removals += len(s.clean(false, some)); len(s.messages) > 270 {
			t.Fatalf("%d messages are stored", len(s.messages))
		}
	}
	if removals == 0 || removals > 4 {
		t.Errorf("%d removals for 200 messages", removals)
	}
	s.clean(true, some)
	s.publish(repeat(100, "p0.a")...)
	s.finish(50)
	s.next(1)
	s.finish(49)
	if s.clean(true, some); len(s.messages) != 201 {
		t.Errorf("%d messages are left when all that is finished is to go", len(s.messages))
	}
}

// There is a most of everything.
func TestLitterIsBounded(t *testing.T) {
	s := interleaved(t, 300)
	s.finish(100)
	s.clean(false, Litter{Some: 10, Most: 90})
	if n := s.q.state.Remains.Len(); n > 90 || n < 80 {
		t.Errorf("%d finished messages are left", n)
	}
	s.clean(true, some)
	if n := s.q.state.Remains.Len(); n > 0 {
		t.Errorf("%d are left when all are to go", n)
	}
}

// The next leader does not read the finished messages of a backlog again.
func TestTheNextLeaderBeginsWhereTheLastOneWas(t *testing.T) {
	read := func(note bool) int {
		s := interleaved(t, 3000)
		s.finish(900)
		if note {
			s.q.NoteBegins(10)
		}
		s.restart()
		s.read = 0
		s.order(10, 8)
		return s.read
	}
	if with, without := read(true), read(false); without-with < 800 {
		t.Errorf("it reads %d messages, and %d without being told", with, without)
	}
}

// A server loses messages that were listed, and that nobody has read. What comes in their place is neither passed over nor removed.
func TestWhatComesInThePlaceOfLostMessagesIsRead(t *testing.T) {
	s := newStream(t, fair(2))
	s.publish("p1.a")
	s.publish(repeat(100, "p0.a")...)
	for range 50 {
		s.store("p1.a")
	}
	s.q.Forget()
	s.list()
	s.finish(100)
	s.q.NoteBegins(10)
	if ops := s.clean(true, some); len(ops) != 1 || ops[0].Line != "p0.>" || ops[0].Seq != 102 {
		t.Errorf("removed is %+v", ops) // the next leader does it again
	}
	s.messages, s.last = s.messages[:1], 101
	s.store("p0.a")
	s.restart()
	if got := s.order(3, 1); got != "p0.a p1.a" {
		t.Errorf("got %q", got)
	}
}

// With another definition nothing is removed, or said to be read, before the waiting messages are listed again.
func TestNothingIsCleanedBeforeTheListing(t *testing.T) {
	s := interleaved(t, 300)
	s.finish(60)
	s.next(1) // so that the level is known
	s.q.Define(s.q.def)
	s.q.NoteBegins(10)
	if ops := s.clean(true, some); len(ops) > 0 || len(s.q.state.Begins) > 0 {
		t.Errorf("before the listing: %+v, %v", ops, s.q.state.Begins)
	}
	s.list()
	if got := strings.Fields(s.order(300, 8)); len(got) != 239 {
		t.Errorf("%d messages came afterwards", len(got))
	}
}

// A level whose finished messages lie far behind the end of the stream is not cleaned as a whole: the server would search all of it, and
// publishers would wait.
func TestALevelIsNotCleanedFarBack(t *testing.T) {
	for _, far := range []uint64{0, maxPurgeDistance} {
		s := newStream(t, fair(2))
		s.publish("p1.a")
		s.publish(repeat(100, "p0.a")...)
		s.last += far
		s.publish("p1.a")
		s.finish(100)
		ops := s.clean(true, some)
		if whole := slices.ContainsFunc(ops, func(op journal.Op) bool { return op.Line != "" }); whole != (far == 0) || len(s.messages) != 2 {
			t.Errorf("%d messages from the end: %d are left after %+v", far, len(s.messages), ops)
		}
	}
}

// For a newcomer that needs bytes, as many messages have to go as make room for them.
func TestEvictionCountsBytes(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(5, "p0.a")...)
	victims, verdict := s.q.Evictable(s.now, Newcomer{Line: "p0.a", Bytes: 3})
	for ; verdict == Unread; victims, verdict = s.q.Evictable(s.now, Newcomer{Line: "p0.a", Bytes: 3}) {
		s.fill()
	}
	if len(victims) != 3 || verdict != Victims {
		t.Errorf("%d messages have to go, verdict %d", len(victims), verdict)
	}
}

// Without fair share, one key's long jobs keep only that key's finished messages from being purged.
func TestOtherKeysArePurgedBehindLongJobs(t *testing.T) {
	for _, long := range []int{1, maxPerStep + 1} { // the second is too many to look at, which must not lose any
		s := newStream(t, config.Queue{})
		s.publish(repeat(long, "p0.slow")...)
		s.next(long)
		s.publish(repeat(100, "p0.busy")...)
		s.finish(100)
		s.publish("p0.busy", "p0.busy", "p0.slow")
		s.next(1)
		s.finish(2)
		s.publish("p0.busy")
		s.finish(1)
		ops := s.clean(true, some)
		if purged := ops[0].Line == "p0.busy"; purged != (long == 1) || len(s.messages) != long+1 {
			t.Errorf("behind %d jobs: %d messages are left, and the first removal is %+v", long, len(s.messages), ops[0])
		}
	}
}

func TestOnlyALiteralSubjectIsPurged(t *testing.T) {
	for subject, want := range map[string]bool{"p0.a": true, "": false, "p0.*": false, "p0.>": false, "p0.\xff": false} {
		if isPurgeable(subject) != want {
			t.Errorf("%q can be purged: %t", subject, !want)
		}
	}
}

func TestFinishedJobsMustLeaveBeforeTheyBlockASource(t *testing.T) {
	for _, c := range []struct {
		sources, stored int
		limit           int64
		want            bool
	}{{1, 18, 20, true}, {1, 17, 20, false}, {0, 18, 20, false}, {1, 18, 0, false}} {
		def := fair(1)
		def.Sources, def.Limits.MaxMessagesPerKey = make([]config.Source, c.sources), c.limit
		s := newStream(t, def)
		s.publish(repeat(c.stored, "p0.a")...)
		s.ack(s.next(10)[:5])
		if s.q.BlocksASubject() != c.want {
			t.Errorf("%+v: got %t", c, !c.want)
		}
	}
}

func TestTheDedupHorizonFollowsJustBehindTheWindow(t *testing.T) {
	const window, slack = 60, uint64(markInterval / time.Second)
	var ages ageTracker
	for seq := range uint64(3 * window) { // one message a second
		now := start.Add(time.Duration(seq) * time.Second)
		ages.observe(now, seq)
		if got, want := ages.dedupHorizon(now, window*time.Second), max(seq, window)-window; got > want || got+slack <= want {
			t.Fatalf("after %d s, the horizon is %d, want nearly %d", seq, got, want)
		}
	}
}

func TestWithoutPurgesFinishedJobsAreDeletedSingly(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(11, "p0.a")...)
	s.ack(s.next(10))
	ops := s.clean(true, Litter{NoPurges: true})
	if len(s.messages) != 1 || slices.ContainsFunc(ops, func(op journal.Op) bool { return op.Seq != 0 }) {
		t.Errorf("%d messages are left after %+v", len(s.messages), ops)
	}
}

func TestFinishedJobsCrowdTheJournalAtTheirPartOfIt(t *testing.T) {
	def := fair(1)
	def.Storage.JournalBytes = 64 << 10
	s := newStream(t, def)
	for finished := 1; finished <= 40; finished++ {
		s.publish(fmt.Sprint("p0.user", finished))
		s.ack(s.next(1))
		if got := s.q.CrowdsJournal(); got != (finished > 32) { // each takes 64 bytes of 2 KiB
			t.Fatalf("%d finished jobs crowd the journal: %t", finished, got)
		}
	}
}

func TestOnlyASmallTenantIsOverwritten(t *testing.T) {
	for stored, want := range map[int]bool{maxOverwritten: true, maxOverwritten + 1: false} {
		s := newStream(t, retrying(1, 9))
		s.publish(repeat(stored, "p0.a")...)
		running := s.next(3)
		s.ack(running[:1])
		s.settle(running[1], Nack, time.Hour)
		if s.q.BeginErasure(s.now, "a"); s.q.accounts.get("a").Overwrite != want {
			t.Errorf("%d stored jobs are overwritten: %t", stored, !want)
		}
	}
}
