package capsule

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
)

// A queue is asked only after those before it have said that they have nothing, and for no more than is still wanted.
func TestTheListIsStrict(t *testing.T) {
	runWithRig(t, 10, []string{"a", "b", "c"}, func(r *rig) {
		r.publish("b", 1, 2)
		r.publish("c", 3, 4)
		r.want("three", r.pull(3, time.Minute), "b1 b2 c3 ")
		r.wantAsked("three", "a 3", "b 3", "c 1")
		r.publish("a", 5)
		r.want("a later one of a higher queue", r.pull(1, time.Minute), "a5 ")
		r.want("the rest", r.pull(9, time.Minute), "c4 ")
	})
}

// The last of many queues is asked as well, when it takes longer than a poll interval to ask all before it.
func TestManyQueues(t *testing.T) {
	var names []string
	for i := range 100 {
		names = append(names, fmt.Sprint("q", i, "-"))
	}
	runWithRig(t, 10, names, func(r *rig) {
		for _, name := range names {
			r.set(name, func(s *fakeSeat) { s.takes = poll / 20 })
		}
		for range 3 {
			r.publish("q99-", 1)
			r.want("the last one", r.pull(2, time.Minute), "q99-1 ")
		}
		if n := len(r.asked()); n > 1000 {
			t.Errorf("there were %d requests", n)
		}
	})
}

// An open pull gets what a leader calls for, at once; queues that have not called are left alone for a poll interval.
func TestALeaderCalls(t *testing.T) {
	runWithRig(t, 10, []string{"a", "b"}, func(r *rig) {
		go func() {
			time.Sleep(10*poll + poll/2)
			r.asked()
			r.publish("b", 1)
		}()
		began := time.Now()
		r.want("woken", r.pull(1, time.Minute), "b1 ")
		if took := time.Since(began); took != 10*poll+poll/2 {
			t.Errorf("it took %v", took)
		}
		r.wantAsked("woken", "b 1")
	})
}

// A leader that calls while its answer is under way has something after all.
func TestALeaderCallsBehindItsAnswer(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		r.set("a", func(s *fakeSeat) { s.after = func() { r.publish("a", 1) } })
		began := time.Now()
		r.want("called", r.pull(1, time.Minute), "a1 ")
		if took := time.Since(began); took != 0 {
			t.Errorf("it took %v", took)
		}
	})
}

// What this agent has stored the next pull knows of, before the queue's leader calls, and also while an answer without it is under way.
func TestWhatWasStoredHereIsKnown(t *testing.T) {
	runWithRig(t, 10, []string{"a", "b"}, func(r *rig) {
		store := func(seq uint64) {
			r.set("a", func(s *fakeSeat) { s.waiting = append(s.waiting, seq) })
			r.Stored("a")
		}
		r.publish("b", 1, 2)
		r.set("a", func(s *fakeSeat) { s.after = func() { store(3) } })
		r.want("stored behind an answer", r.pull(1, time.Minute), "a3 ")
		r.want("nothing is above it", r.pull(1, time.Minute), "b1 ")
		store(4)
		r.want("stored before the pull", r.pull(1, time.Minute), "a4 ")
	})
}

// However many apps pull, with whatever credit: no more is out than the capsule's concurrency, no answer is larger than its pull allows,
// and nothing is lost or given twice.
func TestCreditIsNeverExceeded(t *testing.T) {
	const concurrency, messages = 7, 600
	for seed := range uint64(20) {
		runWithRig(t, concurrency, []string{"a", "b"}, func(r *rig) {
			for i := range uint64(messages) {
				name := []string{"a", "b"}[i%2]
				r.set(name, func(s *fakeSeat) { s.waiting = append(s.waiting, i); s.takes = time.Duration(seed) * time.Millisecond })
			}
			var mu sync.Mutex
			var apps sync.WaitGroup
			out, seen := 0, map[uint64]int{}
			for app := range uint64(5) {
				rng := rand.New(rand.NewPCG(seed, app))
				apps.Go(func() {
					for {
						most := 1 + rng.IntN(5)
						ctx, cancel := context.WithTimeout(context.Background(), time.Duration(1+rng.IntN(40))*time.Millisecond)
						got, err := r.Pull(ctx, Request{Max: most, Wait: time.Second})
						cancel()
						if err == nil && len(got) == 0 {
							return
						}
						mu.Lock()
						out += len(got)
						if out > concurrency || len(got) > most {
							t.Errorf("seed %d: %d came for %d, %d are out", seed, len(got), most, out)
						}
						for _, m := range got {
							seen[m.Seq]++
						}
						done := len(seen) == messages
						mu.Unlock()
						time.Sleep(time.Duration(rng.IntN(10)) * time.Millisecond)
						for _, m := range got {
							mu.Lock()
							out--
							mu.Unlock()
							r.ack(m)
						}
						r.redeliverUnused()
						if done {
							return
						}
					}
				})
			}
			apps.Wait()
			for seq, n := range seen {
				if n != 1 {
					t.Errorf("seed %d: %d came %d times", seed, seq, n)
				}
			}
			if len(seen) != messages || r.Status().InFlight != 0 {
				t.Errorf("seed %d: %d of %d came, %d are in flight", seed, len(seen), messages, r.Status().InFlight)
			}
		})
	}
}

// redeliverUnused has the leader hand out what came back.
func (r *rig) redeliverUnused() {
	r.mu.Lock()
	back := r.unused
	r.unused = nil
	r.mu.Unlock()
	if len(back) > 0 {
		r.publish("a", back...)
	}
}

// A pull that does not wait asks each queue once, also one that has just said that it is dry.
func TestAPullThatDoesNotWait(t *testing.T) {
	runWithRig(t, 10, []string{"a", "b", "c"}, func(r *rig) {
		for range 3 {
			began := time.Now()
			r.want("nothing", r.pull(2, 0), "")
			r.wantAsked("nothing", "a 2", "b 2", "c 2")
			if took := time.Since(began); took != 0 {
				t.Errorf("it took %v", took)
			}
		}
		r.set("c", func(s *fakeSeat) { s.waiting = []uint64{1} }) // its leader has not called yet
		r.want("one", r.pull(2, 0), "c1 ")
	})
}

// It waits for a queue that has no leader for a moment, but not for ever. Then it does not say that there is nothing.
func TestAPullThatDoesNotWaitWaitsForALeader(t *testing.T) {
	runWithRig(t, 10, []string{"a", "b"}, func(r *rig) {
		r.set("a", func(s *fakeSeat) { s.state, s.waiting = leader.Wait, []uint64{1} })
		go func() {
			time.Sleep(300 * time.Millisecond)
			r.set("a", func(s *fakeSeat) { s.state = "" })
		}()
		began := time.Now()
		r.want("a new leader", r.pull(1, 0), "a1 ")
		if took := time.Since(began); took < 300*time.Millisecond || took > 350*time.Millisecond {
			t.Errorf("it took %v", took)
		}
		r.set("a", func(s *fakeSeat) { s.state = leader.Wait })
		began = time.Now()
		r.wantNoAnswer("no leader")
		if took := time.Since(began); took < noWaitTimeout || took > noWaitTimeout+leaderRetryDelay {
			t.Errorf("it took %v", took)
		}
		r.set("b", func(s *fakeSeat) { s.waiting = []uint64{2} })
		r.want("another queue", r.pull(1, 0), "b2 ") // one without a leader counts as one that has nothing
	})
}

// While a queue changes its leader nobody knows what it has: those behind it wait, but not for ever.
func TestAQueueWithoutALeaderHoldsUpThoseBehindIt(t *testing.T) {
	runWithRig(t, 9, []string{"a", "b"}, func(r *rig) {
		r.set("a", func(s *fakeSeat) { s.state, s.waiting = leader.Wait, []uint64{1} })
		r.publish("b", 2)
		go func() {
			time.Sleep(leaderlessTimeout / 2)
			r.set("a", func(s *fakeSeat) { s.state = "" })
		}()
		r.want("a new leader in time", r.pull(1, time.Minute), "a1 ")
		r.set("a", func(s *fakeSeat) { s.state = leader.Wait })
		r.want("none", r.pull(1, time.Minute), "b2 ")
	})
}

// What a pull has is not held back for a queue that is slow to answer; what comes of that goes back.
func TestWhatIsThereIsNotHeldBack(t *testing.T) {
	runWithRig(t, 10, []string{"a", "b"}, func(r *rig) {
		r.set("a", func(s *fakeSeat) { s.waiting = []uint64{1} })
		r.set("b", func(s *fakeSeat) { s.waiting, s.takes = []uint64{2}, 3*time.Second })
		began := time.Now()
		r.want("the quick one", r.pull(2, time.Minute), "a1 ")
		if took := time.Since(began); took > 2*linger {
			t.Errorf("it took %v", took)
		}
		time.Sleep(4 * time.Second)
		if !slices.Equal(r.returned(), []uint64{2}) || r.Status().InFlight != 1 {
			t.Errorf("given back %v, %d in flight", r.returned(), r.Status().InFlight)
		}
	})
}

// A message whose app has gone goes to the next pull, and back when there is none.
func TestWhatNobodyWantsGoesBack(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		r.set("a", func(s *fakeSeat) { s.waiting, s.takes = []uint64{1, 2, 3}, time.Second })
		ctx, cancel := context.WithTimeout(r.t.Context(), 100*time.Millisecond)
		defer cancel()
		if got, err := r.Pull(ctx, Request{Max: 3, Wait: time.Minute}); len(got) > 0 || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s, %v", names(got), err)
		}
		r.want("the next pull", r.pull(1, time.Minute), "a1 ")
		synctest.Wait()
		if !slices.Equal(r.returned(), []uint64{2, 3}) || r.Status().InFlight != 1 {
			t.Errorf("given back %v, %d in flight", r.returned(), r.Status().InFlight)
		}
	})
}

// Settlements that come with a pull run beside its take; only a take that needs what they free waits for them.
func TestSettlementsThatComeWithAPull(t *testing.T) {
	for name, c := range map[string]struct {
		tight bool
		slots int
		waits bool
	}{
		"a free slot":  {slots: 2},
		"no free slot": {slots: 1, waits: true},
		"at a limit":   {slots: 2, tight: true, waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			runWithRig(t, c.slots, []string{"a"}, func(r *rig) {
				r.set("a", func(s *fakeSeat) { s.tight = c.tight })
				r.publish("a", 1, 2)
				first := r.pull(1, time.Minute)
				for _, wait := range []time.Duration{0, time.Minute} {
					settled, began := make(chan struct{}), time.Now()
					go func() {
						time.Sleep(300 * time.Millisecond)
						r.Released(first[0].Queue, 1, queue.Ack)
						close(settled)
					}()
					got, err := r.Pull(r.t.Context(), Request{Max: 1, Wait: wait, After: settled})
					if err != nil || len(got) != 1 || (time.Since(began) > 0) != c.waits {
						t.Errorf("%s, %v after %v", names(got), err, time.Since(began))
					}
					<-settled
					first = got
					r.publish("a", 3)
				}
			})
		})
	}
}

// A settlement without an end does not hold up other messages for ever.
func TestASettlementThatDoesNotEnd(t *testing.T) {
	runWithRig(t, 2, []string{"a"}, func(r *rig) {
		r.set("a", func(s *fakeSeat) { s.tight = true })
		r.publish("a", 1, 2)
		r.pull(1, time.Minute)
		began := time.Now()
		got, err := r.Pull(r.t.Context(), Request{Max: 1, Wait: time.Minute, After: make(chan struct{})})
		if took := time.Since(began).Truncate(time.Second); err != nil || len(got) != 1 || took != settleTimeout {
			t.Errorf("%s, %v after %v", names(got), err, took)
		}
	})
}

// Pulls whose time is over at the same moment all end then.
func TestPullsThatEndTogether(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		r.set("a", func(s *fakeSeat) { s.takes = 30 * time.Second }) // so that nothing else happens
		began := time.Now()
		var all sync.WaitGroup
		for range 5 {
			all.Go(func() { r.want("nothing", r.pull(1, time.Second), "") })
		}
		all.Wait()
		if took := time.Since(began); took > time.Second+time.Millisecond {
			t.Errorf("the last one ended after %v", took)
		}
	})
}

// A drain answers open pulls within a second, with what they have; what comes later goes back.
func TestDrain(t *testing.T) {
	runWithRig(t, 10, []string{"a", "b"}, func(r *rig) {
		r.set("a", func(s *fakeSeat) { s.waiting, s.takes = []uint64{1}, 100*time.Millisecond })
		began := time.Now()
		go func() {
			time.Sleep(50 * time.Millisecond)
			r.Drain()
		}()
		r.want("draining", r.pull(1, time.Minute), "")
		if took := time.Since(began); took > time.Second+time.Millisecond {
			t.Errorf("it took %v", took)
		}
		synctest.Wait()
		if !slices.Equal(r.returned(), []uint64{1}) || r.Status().InFlight != 0 {
			t.Errorf("given back %v, %d in flight", r.returned(), r.Status().InFlight)
		}
		r.asked()
		r.publish("b", 2)
		r.want("drained", r.pull(1, time.Minute), "")
		r.wantAsked("drained")
	})
}

func TestStop(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		r.set("a", func(s *fakeSeat) { s.takes, s.waiting = time.Second, []uint64{1} })
		go func() {
			time.Sleep(500 * time.Millisecond)
			r.Stop()
		}()
		r.want("stopped", r.pull(1, time.Minute), "")
		r.Stop()
		if _, err := r.Pull(r.t.Context(), Request{Max: 1}); !errors.Is(err, ErrStopped) {
			t.Errorf("after the end: %v", err)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if !slices.Equal(r.returned(), []uint64{1}) {
			t.Errorf("given back %v", r.returned())
		}
	})
}

func TestAPullWithJobsDoesNotWaitForLaterOnes(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		r.publish("a", 1)
		r.set("a", func(s *fakeSeat) { s.after = func() { r.publish("a", 2) } })
		r.want("the first pull", r.pull(5, time.Second), "a1 ")
		r.want("the second pull", r.pull(5, time.Second), "a2 ")
	})
}
