package capsule

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/leader/inflight"
)

func (r *rig) flood(name string, n int) {
	for seq := range uint64(n) {
		r.publish(name, seq+1)
	}
}

func TestTurnsAlternate(t *testing.T) {
	runWithRig(t, 100, []string{"a", "b", "c"}, func(r *rig) {
		r.SetTurns(true)
		r.flood("a", 9)
		r.flood("c", 2)
		got := ""
		for range 6 {
			got += names(r.pull(1, time.Minute))
		}
		if want := "a1 c1 a2 c2 a3 a4 "; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		r.publish("b", 1)
		r.want("a newcomer", append(r.pull(1, time.Minute), r.pull(1, time.Minute)...), "b1 a5 ")
		r.publish("b", 2)
		r.SetTurns(false)
		r.want("strict again", r.pull(5, time.Minute), "a6 a7 a8 a9 b2 ")
	})
}

// Credits that alternate between large and small would give one queue nearly everything, if only the takes rotated.
func TestTurnsAreFairForAnyCredits(t *testing.T) {
	const most = 32
	random := rand.New(rand.NewPCG(1, 2))
	for name, credit := range map[string]func(int) int{
		"large and small": func(i int) int { return 1 + i%2*(most-1) },
		"random":          func(int) int { return 1 + random.IntN(most) },
	} {
		runWithRig(t, 10_000, []string{"a", "idle", "b"}, func(r *rig) {
			r.SetTurns(true)
			r.flood("a", 1000)
			r.flood("b", 1000)
			count := map[string]int{}
			for i := range 50 {
				want := credit(i)
				got := r.pull(want, time.Minute)
				for _, m := range got {
					count[m.Queue]++
				}
				if gap := count["a"] - count["b"]; len(got) != want || gap > most/2 || gap < -most/2 {
					t.Fatalf("%s: pull %d got %d of %d, and the queues have had %v", name, i, len(got), want, count)
				}
			}
		})
	}
}

func TestTurnsGiveAllCreditToTheOnlyBacklog(t *testing.T) {
	runWithRig(t, 100, []string{"a", "b"}, func(r *rig) {
		r.SetTurns(true)
		r.flood("b", 100)
		r.pull(20, time.Minute)
		r.asked()
		r.pull(20, time.Minute)
		r.wantAsked("the other queue is dry", "b 20")
	})
}

// Busy workers send settlements with every pull, and a queue with limits cannot be asked until those are done.
func TestAQueueThatAwaitsSettlementsKeepsItsPlace(t *testing.T) {
	for turns, want := range map[bool]string{false: "a2 a3 a4 a5 ", true: "a2 b2 a3 b3 "} {
		runWithRig(t, 100, []string{"a", "b"}, func(r *rig) {
			r.SetTurns(turns)
			r.set("a", func(s *fakeSeat) { s.tight = true })
			r.publish("a", 1)
			r.publish("b", 1)
			r.want("both have answered", r.pull(2, time.Minute), "a1 b1 ")
			r.publish("a", 2, 3, 4, 5)
			r.publish("b", 2, 3, 4, 5)
			got := ""
			for range 4 {
				settled := make(chan struct{})
				time.AfterFunc(time.Millisecond, func() { close(settled) })
				list, _ := r.Pull(r.t.Context(), Request{Max: 1, Wait: time.Minute, After: settled})
				got += names(list)
			}
			if got != want {
				t.Errorf("turns %v: got %q, want %q", turns, got, want)
			}
		})
	}
}

func TestTurnsKeepWantingALease(t *testing.T) {
	runWithRig(t, 100, []string{"a", "single1"}, func(r *rig) {
		r.SetTurns(true)
		r.flood("a", 9)
		r.flood("single1", 2)
		r.want("without the lease", r.pull(2, time.Minute), "a1 a2 ")
		r.SetTenure("single1", tenure(1))
		count := map[string]int{}
		for _, m := range r.pull(4, time.Minute) {
			count[m.Queue]++
		}
		synctest.Wait()
		r.mu.Lock()
		defer r.mu.Unlock()
		if fmt.Sprint(count) != "map[a:3 single1:1]" || !r.wants["single1"] {
			t.Errorf("got %v, and wants %v", count, r.wants)
		}
	})
}

func TestConcurrencyFollowsTheSlotsOfLiveSessions(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		r.SetCapacity(10, true)
		r.flood("a", 100)
		var process inflight.Worker // both sessions are of one process
		pull := func(session context.Context, slots, want, concurrency int) {
			t.Helper()
			got, err := r.Pull(r.t.Context(), Request{Max: slots, Wait: time.Second, Worker: &process, Slots: slots, Session: session})
			if err != nil || len(got) != want || r.Concurrency() != concurrency {
				t.Errorf("%d slots: %d jobs, %v, concurrency %d; want %d jobs and %d", slots, len(got), err, r.Concurrency(), want, concurrency)
			}
		}
		session, end := context.WithCancel(r.t.Context())
		pull(r.t.Context(), 4, 4, 10)
		pull(session, 32, 32, 36)
		pull(session, 32, 0, 36)
		pull(r.t.Context(), 12, 8, 44)
		end()
		synctest.Wait()
		if n := r.Concurrency(); n != 12 {
			t.Errorf("after a session has ended: %d", n)
		}
		if r.SetConcurrency(3); r.Concurrency() != 3 {
			t.Errorf("a written concurrency gives %d", r.Concurrency())
		}
	})
}

func TestOnlyAnUnusedCapsuleIsStopped(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			got := r.pull(1, time.Minute)
			if r.StopUnused() {
				t.Error("it stopped with a job out")
			}
			r.ack(got...)
		}()
		synctest.Wait()
		if r.StopUnused() {
			t.Error("it stopped with a pull open")
		}
		r.publish("a", 1)
		<-done
		if !r.StopUnused() {
			t.Error("it did not stop")
		}
	})
}
