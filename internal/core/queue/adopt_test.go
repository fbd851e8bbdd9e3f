package queue

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// The answer to an adoption is lost, and its repetition comes after the time limit. So the agent never names the job in a beat.
func TestAnAdoptedJobHasUsedItsAttempt(t *testing.T) {
	def := fair(1)
	def.Timeout = 2 * time.Second
	s := newStream(t, def)
	s.publish("p0.a")
	seq := s.next(1)[0].Seq
	token, by := s.q.state.Out[seq].Token(), journal.Delivery{Boot: "c", Take: 1}
	if !s.q.Adopt(s.now, seq, token, by) {
		t.Fatal("not adopted")
	}
	s.now = s.now.Add(2 * def.Timeout)
	if s.q.Adopt(s.now, seq, token, by) {
		t.Fatal("adopted after its time limit")
	}
	s.q.Beat(s.now, &Beat{Boot: "c", Open: 2})
	if back := s.q.state.Back[seq]; back.Attempt != 1 {
		t.Errorf("it is back as %+v, want one attempt used", back)
	}
}

func TestALeftJobUsesNoAttemptUnlessItIsAdopted(t *testing.T) {
	for adopted, want := range map[bool]string{false: "", true: MaxAttempts} {
		def := fair(1)
		def.Retry.MaxAttempts = 1
		s := newStream(t, def)
		s.publish("p0.a")
		seq := s.next(1)[0].Seq
		token := s.q.state.Out[seq].Token()
		leave := func(take uint64) bool {
			return s.q.Leave(s.now, seq, token, journal.Delivery{Boot: token.Boot, Take: take})
		}
		leave(100)
		s.restart()
		if adopted {
			s.q.Adopt(s.now, seq, token, journal.Delivery{Boot: "next", Take: 1})
			expect.Equal(t, "a late request takes the job back", leave(101), false)
		}
		s.now = s.now.Add(s.q.def.AckWait + time.Second)
		s.q.GiveUp(s.now)
		expect.Equal(t, "the attempt that has ended", s.q.state.Back[seq].Attempt, 1)
		expect.Equal(t, "the reason for a dead letter", s.q.state.Back[seq].Final, want)
	}
}

// A stuck server has not recorded that the job was left, so only the next agent's note says so.
func TestAnInheritedJobCanBeExcusedAfterItsTimeLimit(t *testing.T) {
	def := fair(1)
	def.Timeout, def.Retry.MaxAttempts = 2*time.Second, 1
	s := newStream(t, def)
	s.publish("p0.a")
	seq := s.next(1)[0].Seq
	token, by := s.q.state.Out[seq].Token(), journal.Delivery{Boot: "next", Take: 1}
	s.now = s.now.Add(2 * def.Timeout)
	s.restart()
	expect.Equal(t, "another delivery is inherited", s.q.Inherit(s.now, seq, journal.Delivery{Boot: "other", Take: 1}, by), false)
	expect.Equal(t, "the job is inherited", s.q.Inherit(s.now, seq, token, by), true)
	revoked := s.q.Beat(s.now, &Beat{Boot: by.Boot, Open: 2, Held: []Holding{{Seq: seq, Take: by.Take}}})
	expect.Equal(t, "its worker is told to stop", len(revoked) == 1 && revoked[0].TimedOut, true)
	s.q.Settle(s.now, &Settlement{Seq: seq, Delivery: token, Result: Lost, Stop: AgentStop, By: by.Boot})
	back := s.q.state.Back[seq]
	expect.Equal(t, "the attempt, its excuse and the reason for a dead letter", fmt.Sprint(back.Attempt, back.Past.Excused, back.Final), "1 1")
}

func TestAWorkerWithoutASessionKeepsItsJobUntilThatStartsAgain(t *testing.T) {
	for name, c := range map[string]struct {
		reason      string
		startsAgain bool
		want        Status
	}{
		"it still waits":       {CutOffWithoutSession, false, OK},
		"it has started again": {CutOffWithoutSession, true, Expired},
		"its worker was told":  {CutOff, false, Expired},
	} {
		t.Run(name, func(t *testing.T) {
			def := fair(1)
			def.Retry.MaxAttempts, def.ConcurrencyPerKey = 1, 1
			s := newStream(t, def)
			s.publish("p0.a", "p0.a")
			job := s.next(1)[0]
			token := s.q.state.Out[job.Seq].Token()
			s.end(job, Settlement{Result: Lost, Stop: AgentStop, Reason: c.reason})
			s.restart()
			if c.startsAgain {
				s.next(1)
			}
			expect.Equal(t, "the status", s.q.StatusOf(s.now, job.Seq, token), c.want)
			if c.want == OK {
				expect.Equal(t, "the starts beside it", len(s.next(1)), 0)
				s.q.Settle(s.now, &Settlement{Seq: job.Seq, Delivery: token, Result: Nack})
				expect.Equal(t, "the end of its only attempt", s.q.state.Back[job.Seq].Final, MaxAttempts)
				expect.Equal(t, "the starts after it", len(s.next(1)), 1)
			}
		})
	}
}
