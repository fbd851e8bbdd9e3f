package capsule

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// pullFor pulls in a session, for a second at most.
func (r *rig) pullFor(w *inflight.Worker, most int) []*broker.Message {
	r.t.Helper()
	got, err := r.Pull(r.t.Context(), Request{Max: most, Wait: time.Second, Worker: w})
	if err != nil {
		r.t.Error(err)
	}
	return got
}

func TestSuspectsFillAQuarterOfASession(t *testing.T) {
	runWithRig(t, 20, []string{"a", "b"}, func(r *rig) {
		var one, two inflight.Worker
		for _, name := range []string{"a", "b"} {
			r.set(name, func(s *fakeSeat) { s.isolation = map[uint64]journal.Isolation{1: journal.Suspect, 2: journal.Suspect} })
			r.publish(name, 1, 2, 3)
		}
		r.want("a session with eight slots", r.pullFor(&one, 8), "a1 a2 a3 b3 ")
		r.want("that session again", r.pullFor(&one, 4), "")
		r.want("a session with four", r.pullFor(&two, 4), "b1 ")
	})
}

func TestAWorkerThatAnotherCapsuleEmptiesGetsNothing(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		var w inflight.Worker
		r.publish("a", 1)
		w.Reserve("another capsule", time.Now(), time.Now().Add(1500*time.Millisecond))
		r.want("while it is reserved", r.pullFor(&w, 1), "")
		r.want("afterwards", r.pullFor(&w, 1), "a1 ")
	})
}

func TestOneSessionIsEmptiedForAJobThatRunsAlone(t *testing.T) {
	runWithRig(t, 10, []string{"a", "b"}, func(r *rig) {
		var one, two inflight.Worker
		r.publish("a", 1, 2)
		first := r.pullFor(&one, 1)
		r.pullFor(&two, 1)
		r.set("a", func(s *fakeSeat) { s.isolation = map[uint64]journal.Isolation{3: journal.Alone} })
		r.Advise("a", queue.Drain)
		r.publish("a", 3, 4)
		r.publish("b", 1)
		r.want("the session that is emptied", r.pullFor(&one, 5), "")
		r.want("the other session", r.pullFor(&two, 1), "a4 ")
		r.ack(first...)
		alone := r.pullFor(&one, 5)
		r.want("the empty session", alone, "a3 ")
		r.Advise("a", queue.NoAdvice)
		r.want("beside the job that runs alone", r.pullFor(&one, 5), "")
		r.ack(alone...)
		r.want("after it", r.pullFor(&one, 5), "b1 ")
		if back := r.returned(); len(back) > 0 {
			t.Errorf("taken in vain: %v", back)
		}
	})
}

func TestAFloodedAppGivesUpTheLease(t *testing.T) {
	runWithRig(t, 1, []string{"a", "single"}, func(r *rig) {
		r.SetTenure("single", tenure(1))
		const job = 30 * time.Millisecond
		for seq := range uint64(100) {
			r.publish("a", seq+1)
		}
		for i := range 100 {
			got := r.pull(1, time.Minute)
			time.Sleep(job)
			r.ack(got...)
			synctest.Wait()
			if flooded := time.Duration(i+1) * job; r.wanted("single") != (flooded <= yieldAfter) {
				t.Fatalf("after a flood of %v the lease is wanted: %v", flooded, r.wanted("single"))
			}
		}
		r.pull(1, job)
		if !r.wanted("single") {
			t.Error("the lease is not wanted after the flood")
		}
	})
}

func TestAPullForWithdrawnSlotsShowsNoLimit(t *testing.T) {
	runWithRig(t, 1, []string{"a"}, func(r *rig) {
		r.SetCapacity(1, true)
		r.publish("a", 1, 2)
		s := r.slotSession(8)
		s.pull(2)
		go func() {
			_, _ = r.Pull(s.ctx, Request{Max: 6, Wait: 100 * time.Millisecond, Worker: &s.worker, Session: s.ctx, Slots: 8})
		}()
		time.Sleep(time.Millisecond)
		s.slots = 2
		s.pull(1)
		time.Sleep(time.Second)
		if r.Limited() {
			t.Error("limited, although the worker has only withdrawn its slots for waiting jobs")
		}
	})
}

func TestLimitedOnlyWhileHandlersAreIdle(t *testing.T) {
	runWithRig(t, 2, []string{"a"}, func(r *rig) {
		r.publish("a", 1, 2, 3)
		got := r.pull(2, time.Second)
		time.Sleep(time.Minute)
		if r.Status().Limited {
			t.Error("limited with as many handlers as slots")
		}
		r.pull(1, time.Second)
		if !r.Limited() {
			t.Error("not limited although a third handler waited")
		}
		r.ack(got...)
		time.Sleep(2 * demandTimeout)
		if r.Status().Limited {
			t.Error("still limited")
		}
	})
}

func TestLargePullsDoNotWaitForEachOthersTakes(t *testing.T) {
	const roundTrips = 8 * time.Millisecond
	runWithRig(t, 3*minOverlapCredit, []string{"a"}, func(r *rig) {
		r.set("a", func(s *fakeSeat) { s.takes = roundTrips })
		for seq := range uint64(1000) {
			r.publish("a", seq+1)
		}
		r.ack(r.pull(1, time.Second)...) // shows the backlog
		r.asked()
		for i := range 4 {
			go func() {
				began := time.Now()
				got := r.pull(minOverlapCredit, time.Second)
				if i < 3 && (len(got) != minOverlapCredit || time.Since(began) != roundTrips) {
					t.Errorf("pull %d got %d after %v", i, len(got), time.Since(began))
				}
			}()
			time.Sleep(time.Millisecond)
		}
		time.Sleep(2 * time.Second)
		r.wantAsked("up to the concurrency", "a 64", "a 64", "a 64")
	})
}

func TestAJobThatPausesEndsATrial(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		r.SetStandsIn("a", true)
		r.publish("a", 1, 2, 3, 4)
		r.want("the first trial", r.pull(5, time.Second), "a1 ")
		r.Released("a", 1, queue.Nack)
		r.want("the second trial", r.pull(5, time.Second), "a2 ")
		r.Released("a", 1, queue.Snooze)
		r.want("after the pause", r.pull(5, time.Second), "a3 a4 ")
	})
}
