package queue

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestEvictionTakesOnlyWhatTheNewcomerMayDisplace(t *testing.T) {
	for _, keyed := range []bool{true, false} {
		def := retrying(2, 9)
		def.FairShare.Enabled = keyed
		s := newStream(t, def)
		s.publish("p1.a", "p0.a", "p0.a")
		s.fill()
		check := func(n Newcomer, want Verdict, seqs ...uint64) {
			t.Helper()
			victims, verdict := s.q.Evictable(s.now, n)
			if verdict != want || !slices.EqualFunc(victims, seqs, func(m *Message, seq uint64) bool { return m.Seq == seq }) {
				t.Errorf("%+v: got the verdict %d and %d victims, want %d and %v", n, verdict, len(victims), want, seqs)
			}
		}
		check(Newcomer{Line: "p0.a", Messages: 3}, Victims, 1, 2, 3)
		check(Newcomer{Line: "p0.a", Messages: 4}, AllInHand)
		check(Newcomer{Line: "p1.a", Messages: 2}, Ranked)
		check(Newcomer{Line: "p0._", Messages: 1, SameLine: true, SameKey: true}, AllInHand)
		if keyed {
			check(Newcomer{Line: "p0.a", Messages: 1, SameLine: true}, Victims, 2)
			check(Newcomer{Line: "p0.a", Messages: 3, SameLine: true}, AllInHand)
			s.inherit(1, "p0.b", journal.Past{Pause: journal.GaveWay})
			s.inherit(1, "d.b", journal.Past{})
			s.inherit(3, "p0.b", journal.Past{})
			check(Newcomer{Line: "p0.b", Messages: 1, SameLine: true}, Unread)
			s.fill()
			check(Newcomer{Line: "p0.b", Messages: 1, SameLine: true}, Victims, 6)
			expect.Equal(t, "the retries that are examined", s.q.oldestReturned(s.q.lineOf("p0.b"), 2), []uint64{6, 7})
		}
	}
}

func TestEvictingByCountDoesNotReadARetry(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	s.publish("p0.a")
	s.settle(s.next(1)[0], Nack, time.Hour)
	_, verdict := s.q.Evictable(s.now, Newcomer{Line: "p0.a", Messages: 1})
	expect.Equal(t, "the verdict", verdict, Victims)
}

func TestAnEvictionLetsGoOfTheMessagesThatItHasRead(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(3, "p0.a")...)
	s.fill()
	s.q.Evictable(s.now, Newcomer{Line: "p0.a", Messages: 3})
	s.q.LimitReadAhead(1)
	expect.Equal(t, "the bytes in memory", s.q.backlog.Bytes(), 0)
}
