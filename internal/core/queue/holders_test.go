package queue

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestASilentAgentsJobIsBlamedOnlyIfItWasTheOnlyOne(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(3, "p0.a")...)
	for _, boot := range []string{"one", "two", "two"} {
		s.takeAt(boot, AcceptsShared)
	}
	s.q.Heard(s.now, "idle")
	s.now = s.now.Add(s.q.def.AckWait)
	expect.Equal(t, "the silent agents at ack_wait", s.q.GiveUp(s.now), nil)
	expect.Equal(t, "the silent agents after it", s.q.GiveUp(s.now.Add(1)), []string{"one", "two"})
	for seq, want := range map[uint64]uint8{1: 1, 2: 0, 3: 0} {
		expect.Equal(t, fmt.Sprint("the crashes of job ", seq), s.q.state.Back[seq].Past.Crashes, want)
	}
}

func TestAnOldRequestDoesNotReviveASilentAgent(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(maxPerStep+1, "p0.a")...)
	s.next(maxPerStep + 1)
	s.now = s.now.Add(time.Hour)
	s.q.GiveUp(s.now)
	s.takeAt("b", AcceptsShared)
	s.q.Chores(s.now)
	expect.Equal(t, "the jobs that it keeps", s.q.jobs.InFlight(), 0)
}

func TestAHeartbeatRevokesWhatAnotherDeliveryHasReplaced(t *testing.T) {
	for _, boot := range []string{"w", "other"} {
		s := newStream(t, fair(1))
		s.publish("p0.a")
		s.end(s.takeAt("w", AcceptsShared), Settlement{Result: Lost})
		s.takeAt(boot, AcceptsShared)
		stale := []Holding{{Seq: 1, Take: 1}}
		expect.Equal(t, "the revocations after a start at "+boot, s.q.Beat(s.now, &Beat{Boot: "w", Open: 99, Held: stale}), stale)
	}
}

func TestTheAnswersToLateSettlements(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	s.publish("p0.a")
	s.end(s.takeAt("w", AcceptsShared), Settlement{Result: Lost, Reason: "the lease ended"})
	own, other := journal.Delivery{Boot: "w", Take: 1}, journal.Delivery{Boot: "w", Take: 9}
	for name, c := range map[string]struct {
		late Settlement
		want Status
	}{
		"the app's nack":                  {Settlement{Delivery: own, Result: Nack, Delay: time.Hour}, Expired},
		"the agent's nack":                {Settlement{Delivery: own, Result: Nack, By: "w"}, OK},
		"another loss":                    {Settlement{Delivery: own, Result: Lost}, OK},
		"the loss of another delivery":    {Settlement{Delivery: other, Result: Lost}, Expired},
		"a repeated nack without a delay": {Settlement{Delivery: other, Result: Nack, Again: true, Timed: true}, OK},
		"a repeated ack":                  {Settlement{Delivery: other, Result: Ack, Again: true, Timed: true}, Expired},
	} {
		c.late.Seq = 1
		expect.Equal(t, name, s.q.Settle(s.now, &c.late), c.want)
	}
}

func TestTheCurrentFenceChangesNothing(t *testing.T) {
	s := newStream(t, config.Queue{SingleActiveConsumer: true})
	s.publish("p0.a")
	s.q.Tenure(s.now, 7, "b")
	running := s.next(1)
	expect.Equal(t, "the fence is accepted again", s.q.Tenure(s.now, 7, "b"), true)
	s.ack(running)
}

func TestARevocationIsRepeatedOnlyForItsOwnJob(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a", "p0.a")
	s.q.Cancel(s.next(2)[0].Message)
	revoked := s.q.Beat(s.now, &Beat{Boot: "b", Open: 2, Held: []Holding{{Seq: 1, Take: 1}, {Seq: 2, Take: 1}}})
	expect.Equal(t, "the revocations", revoked, []Holding{{Seq: 1, Take: 1, Cancelled: true, Keep: true}})
}

func TestARevocationWithoutItsCancellationIsDroppedByTheNextLeader(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a")
	running := s.next(1)
	s.q.decide(journal.Op{Kind: journal.Revoke, Seq: 1})
	s.restart()
	s.ack(running)
}
