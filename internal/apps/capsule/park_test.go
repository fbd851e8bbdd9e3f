package capsule

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/leader"
)

// Unpark implements Seat.
func (s *fakeSeat) Unpark() {}

// distantSeat parks every take that allows it, until it is recalled.
type distantSeat struct {
	recall chan struct{}
	parked atomic.Int32
}

func (s *distantSeat) Take(t leader.Take, done func(leader.TakeResult)) {
	go func() {
		if t.Park {
			s.parked.Add(1)
			<-s.recall
			s.parked.Add(-1)
		}
		done(leader.TakeResult{State: leader.Dry, Parks: true})
	}()
}

func (s *distantSeat) Unpark() { s.recall <- struct{}{} }

func TestATakeIsParkedOnlyWhileAPullWaitsForThatQueueAlone(t *testing.T) {
	for want, queues := range [][]string{{"a", "b"}, {"a"}} {
		runWithRig(t, 4, queues, func(r *rig) {
			s := &distantSeat{recall: make(chan struct{}, 1)}
			r.updateSource("a", func(a *source, _ time.Time) { a.seat = s })
			go r.pull(1, time.Second)
			synctest.Wait()
			if n := int(s.parked.Load()); n != want {
				r.t.Errorf("queues %v: %d takes are parked", queues, n)
			}
			time.Sleep(2 * time.Second)
			if s.parked.Load() != 0 {
				r.t.Error("a take stays parked without a pull")
			}
		})
	}
}

// tricklingSeat always has more, but only one message at a time.
type tricklingSeat struct{ *fakeSeat }

func (s tricklingSeat) Take(t leader.Take, done func(leader.TakeResult)) {
	t.Max = 1
	s.fakeSeat.Take(t, done)
}

func TestAPullDoesNotWaitToBeFilled(t *testing.T) {
	runWithRig(t, 100, []string{"a"}, func(r *rig) {
		r.updateSource("a", func(a *source, _ time.Time) { a.seat = tricklingSeat{r.seats["a"]} })
		r.set("a", func(s *fakeSeat) { s.takes = 10 * time.Millisecond })
		for seq := range uint64(100) {
			r.publish("a", seq+1)
		}
		began := time.Now()
		got := r.pull(100, time.Minute)
		took := time.Since(began)
		time.Sleep(time.Second)
		if len(got) < 2 || took > 2*linger || len(r.returned()) > 0 {
			r.t.Errorf("%d messages after %v, and %v went back", len(got), took, r.returned())
		}
	})
}
