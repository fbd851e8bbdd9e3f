package queue

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// One operation is a job that is read, handed out and acked.
func BenchmarkTurns(b *testing.B) {
	s := newStream(b, fair(1))
	for i := range b.N {
		s.store(fmt.Sprint("p0.t", i%10))
	}
	s.list()
	b.ResetTimer()
	for left := b.N; left > 0; {
		s.now = s.now.Add(time.Millisecond)
		got := s.next(64)
		s.ack(got)
		s.effects().Ops = s.kept.Ops[:0]
		left -= len(got)
	}
}

func TestBackoffsThatEndTogetherTakeShortSteps(t *testing.T) {
	const all = 2*maxPerStep + 1
	s := newStream(t, fair(1))
	s.publish(repeat(all, "p0.a")...)
	for _, m := range s.next(all) {
		s.settle(m, Nack, time.Second)
	}
	ready := 0
	for next := s.q.Due(s.now); !next.IsZero(); ready = s.q.waitingIn(0) {
		next = s.q.Due(next)
		if n := s.q.waitingIn(0) - ready; n == 0 || n > maxPerStep {
			t.Fatalf("one step ends %d backoffs", n)
		}
	}
	if ready != all {
		t.Errorf("%d of %d jobs are ready", ready, all)
	}
}

func TestAWorkerLearnsWhyItsDeliveryIsOver(t *testing.T) {
	for want, end := range map[Status]func(*stream, Taken){
		OK:             func(*stream, Taken) {},
		AlreadySettled: func(s *stream, job Taken) { s.settle(job, Ack, 0) },
		Cancelled:      func(s *stream, job Taken) { s.q.Cancel(job.Message) },
		Expired:        func(s *stream, job Taken) { s.settle(job, Nack, 0); s.next(1) },
	} {
		s := newStream(t, retrying(1, 9))
		s.publish("p0.a")
		job := s.next(1)[0]
		token := s.q.state.Out[job.Seq].Token()
		end(s, job)
		if got := s.q.StatusOf(s.now, job.Seq, token); got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestSharingByTurnsIgnoresCostsAndResumes(t *testing.T) {
	s := newStream(t, fair(1))
	s.publishCosting(4, "p0.a", 100)
	s.publishCosting(4, "p0.b", 1)
	s.end(s.next(1)[0], Settlement{Pause: journal.GaveWay})
	expect.Equal(t, "the starts", s.runOneByOne(6), "baabab")
}

func TestOnlyInACrowdDoesAnUnreadTenantYieldUntilItIsRead(t *testing.T) {
	for _, tenants := range []int{yieldThreshold, yieldThreshold + 1} {
		def := fair(1)
		def.FairShare.By = config.ShareByTime
		s := newStream(t, def)
		for i := range tenants {
			s.publish(fmt.Sprint("p0.t", i))
		}
		s.fill()
		s.publish("p0.t0")
		s.wantStarts(s.q.Take(s.now, journal.Delivery{Boot: "b", Take: 1}, 0, 1), 1)
		first := s.q.shares[shareKey{0, "t0"}]
		s.q.refresh(first)
		expect.Equal(t, fmt.Sprint("it yields among ", tenants), first.yields, tenants > yieldThreshold)
		s.fill()
		expect.Equal(t, "it yields after the read", first.yields, false)
	}
}

func TestAMessageThatIsAnnouncedTwiceWaitsOnceWithTheWeightOne(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a")
	s.announce(s.newest())
	expect.Equal(t, "the waiting jobs", s.q.Pulse(s.now).Waiting, 1)
	expect.Equal(t, "the weight", s.q.weightOf(s.newest(), s.q.tenants["a"]), fairshare.One)
}

func TestAJobThatResumesKeepsItsWeightWhenSharingByCost(t *testing.T) {
	def := byCost()
	def.FairShare.Weights = map[string]config.Weight{"a": 2000}
	s := newStream(t, def)
	s.publish(slices.Concat(repeat(2, "p0.a"), repeat(9, "p0.b"))...)
	s.end(s.next(1)[0], Settlement{Pause: journal.GaveWay})
	s.end(s.wantStarts(s.next(2), 3, 1)[1], Settlement{Result: Ack, Cost: new(int64(5))})
	expect.Equal(t, "the starts after its real cost is known", s.runOneByOne(3), "bba")
}

func TestALongRunOfFinishedJobsIsSkippedWithoutATimer(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(200, "p0.a")...)
	for _, m := range s.messages[:199] {
		s.q.Cancel(m)
	}
	expect.Equal(t, "the reads", s.q.Reads(), nil)
	expect.Equal(t, "the caller must resume", s.q.Effects().Resume, true)
}
