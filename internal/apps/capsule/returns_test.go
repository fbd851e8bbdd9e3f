package capsule

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/leader"
)

// requeueAfter makes the leaders put returned jobs back in their places, after a delay.
func (r *rig) requeueAfter(delay time.Duration) {
	r.o.Return = func(m *broker.Message, done func()) {
		time.AfterFunc(delay, func() {
			r.set(m.Queue, func(s *fakeSeat) { s.waiting = append(s.waiting, m.Seq); slices.Sort(s.waiting) })
			r.Work(m.Queue)
			done()
		})
	}
}

// abandonPull makes a pull that its app cancels after the given time.
func (r *rig) abandonPull(most int, after time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), after)
	defer cancel()
	got, _ := r.Pull(ctx, Request{Max: most, Wait: time.Minute})
	r.want("the abandoned pull", got, "")
}

func TestReturnedJobsAreNotOvertaken(t *testing.T) {
	for _, turns := range []bool{false, true} {
		for _, wait := range []time.Duration{0, time.Minute} {
			runWithRig(t, 10, []string{"a", "b"}, func(r *rig) {
				r.SetTurns(turns)
				r.requeueAfter(100 * time.Millisecond)
				r.set("a", func(s *fakeSeat) { s.waiting, s.takes = []uint64{1, 2, 3, 4}, 10*time.Millisecond })
				r.abandonPull(2, 5*time.Millisecond)
				time.Sleep(10 * time.Millisecond)
				r.want("the next pull", r.pull(2, wait), "a1 a2 ")
			})
		}
	}
}

func TestAnOverlappingTakeDoesNotOvertakeReturnedJobs(t *testing.T) {
	runWithRig(t, 1000, []string{"a"}, func(r *rig) {
		r.requeueAfter(100 * time.Millisecond)
		for seq := range uint64(4 * minOverlapCredit) {
			r.set("a", func(s *fakeSeat) { s.waiting, s.takes = append(s.waiting, seq), 20*time.Millisecond })
		}
		r.want("the first pull", r.pull(1, time.Minute), "a0 ")
		go r.abandonPull(minOverlapCredit, 15*time.Millisecond)
		time.Sleep(10 * time.Millisecond)
		r.abandonPull(minOverlapCredit, 5*time.Millisecond)
		time.Sleep(10 * time.Millisecond) // the first reply has come, and the second has not
		r.wantAsked("both takes were sent", "a 1", "a 64", "a 64")
		r.want("the next pull", r.pull(2, time.Minute), "a1 a2 ")
	})
}

func TestAnUnconfirmedReturnDoesNotBlockOtherQueuesForLong(t *testing.T) {
	runWithRig(t, 10, []string{"a", "b"}, func(r *rig) {
		r.requeueAfter(30 * time.Second)
		r.set("a", func(s *fakeSeat) { s.waiting, s.takes = []uint64{1}, 10*time.Millisecond })
		r.abandonPull(1, 5*time.Millisecond)
		time.Sleep(10 * time.Millisecond)
		r.set("a", func(s *fakeSeat) { s.state = leader.Wait })
		r.publish("b", 2)
		began := time.Now()
		r.want("the other queue", r.pull(1, time.Minute), "b2 ")
		if took := time.Since(began); took > settleTimeout+leaderlessTimeout+poll {
			t.Errorf("it took %v", took)
		}
	})
}
