package queue

import (
	"fmt"
	"testing"
	"time"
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
