package capsule

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
)

func (r *rig) wanted(name string) bool {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.wants[name]
}

// While somebody of higher consumer priority serves a queue, it is asked every third poll interval; afterwards at once.
func TestAStandbyLooksSeldom(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		r.SetBackOff("a", true)
		r.want("nothing", r.pull(1, 10*standbyPollFactor*poll+poll), "")
		if n := len(r.asked()); n < 9 || n > 10 {
			t.Errorf("asked %d times in ten looks", n)
		}
		r.set("a", func(s *fakeSeat) { s.waiting = []uint64{1, 2} })
		began := time.Now()
		r.want("left over", r.pull(1, time.Minute), "a1 ")
		if took := time.Since(began); took > standbyPollFactor*poll {
			t.Errorf("it took %v", took)
		}
		go func() {
			time.Sleep(poll / 2)
			r.SetBackOff("a", false)
		}()
		began = time.Now()
		r.want("the other has gone", r.pull(1, time.Minute), "a2 ")
		if took := time.Since(began); took != poll/2 {
			t.Errorf("it took %v", took)
		}
	})
}

// A queue with a single active consumer is asked in a tenure only, with its fence, for one message at a time.
func TestATenure(t *testing.T) {
	runWithRig(t, 10, []string{"single", "b"}, func(r *rig) {
		r.publish("single", 1, 2, 3)
		r.want("without a lease", r.pull(5, time.Second), "")
		if asks := r.asked(); slices.Contains(asks, "single 1") || len(asks) == 0 {
			t.Errorf("asked %q", asks)
		}
		r.SetTenure("single", tenure(42))
		first := r.pull(5, time.Minute)
		r.want("the first", first, "single1 ")
		r.want("beside it", r.pull(5, time.Second), "")
		go func() {
			time.Sleep(time.Second)
			r.Released(first[0].Queue, 1, queue.Ack)
		}()
		second := r.pull(5, time.Minute)
		r.want("the second", second, "single2 ")
		r.mu.Lock()
		if !slices.Equal(r.seats["single"].fences, []uint64{42, 42}) || second[0].Fence() != 42 {
			t.Errorf("asked with the fences %v", r.seats["single"].fences)
		}
		r.mu.Unlock()

		// A hand-over: nothing more is taken, and the lease's keeper hears when nothing is out.
		r.SetHandOver("single", true)
		synctest.Wait()
		if r.idleCount("single") > 0 {
			t.Error("idle with a message in hand")
		}
		r.Released(second[0].Queue, 1, queue.Ack)
		synctest.Wait()
		if r.idleCount("single") == 0 {
			t.Error("not idle after the last message")
		}
		r.want("handing over", r.pull(5, time.Second), "")
		r.SetTenure("single", nil)
		r.want("handed over", r.pull(5, time.Second), "")
		r.SetTenure("single", tenure(43))
		r.want("the next tenure", r.pull(5, time.Minute), "single3 ")
	})
}

// The lease's keeper hears each time that it can hand over, and not while a message may be on its way.
func TestAHandOverCanBeTakenBack(t *testing.T) {
	runWithRig(t, 10, []string{"single"}, func(r *rig) {
		r.SetTenure("single", tenure(1))
		r.set("single", func(s *fakeSeat) { s.takes = time.Second })
		go r.pull(1, time.Minute)
		synctest.Wait()
		for n := range 3 {
			r.SetHandOver("single", true)
			synctest.Wait()
			if r.idleCount("single") != n {
				t.Errorf("hand-over %d: idle while a take is under way", n+1)
			}
			time.Sleep(2 * time.Second)
			if r.idleCount("single") != n+1 {
				t.Errorf("hand-over %d: idle %d times", n+1, r.idleCount("single"))
			}
			r.SetHandOver("single", false)
			time.Sleep(poll)
			synctest.Wait() // it asks again
		}
	})
}

// The lease is wanted while an app is there, and for a while after.
func TestTheLeaseIsWantedWhileAnAppIsThere(t *testing.T) {
	runWithRig(t, 10, []string{"single"}, func(r *rig) {
		if r.wanted("single") || r.demanded() {
			t.Error("wanted without an app")
		}
		go func() {
			time.Sleep(time.Minute)
			if !r.wanted("single") || !r.demanded() {
				t.Error("not wanted by a pull that waits")
			}
		}()
		r.want("nothing", r.pull(1, 2*time.Minute), "")
		time.Sleep(demandTimeout - time.Millisecond)
		if !r.wanted("single") || !r.demanded() {
			t.Error("given up between two pulls")
		}
		time.Sleep(time.Second)
		if r.wanted("single") || r.demanded() {
			t.Error("wanted after the app has gone")
		}
	})
}

// An app that is busy with other queues for a second leaves the lease to somebody who can work; one that works on the queue does not.
func TestABusyAppGivesUpTheLease(t *testing.T) {
	runWithRig(t, 1, []string{"single", "b"}, func(r *rig) {
		r.SetTenure("single", tenure(1))
		go func() {
			time.Sleep(time.Hour + poll/2) // long after the last look
			r.publish("b", 1)
		}()
		other := r.pull(1, 2*time.Hour)
		r.want("of another queue", other, "b1 ")
		time.Sleep(yieldAfter - time.Millisecond)
		if !r.wanted("single") {
			t.Error("given up at once")
		}
		time.Sleep(10 * time.Millisecond)
		if r.wanted("single") {
			t.Error("kept by an app that works on something else")
		}
		r.Released(other[0].Queue, 1, queue.Ack)
		r.publish("single", 2)
		own := r.pull(1, time.Minute)
		r.want("its own", own, "single2 ")
		time.Sleep(time.Hour)
		if !r.wanted("single") {
			t.Error("given up with a message of the queue in hand")
		}
	})
}

// A pull that does not wait stays open for a lease that is being claimed, once.
func TestAFirstLookWaitsForTheLease(t *testing.T) {
	runWithRig(t, 1, []string{"single"}, func(r *rig) {
		r.publish("single", 1)
		go func() {
			time.Sleep(leaseClaimTimeout / 2)
			r.SetTenure("single", tenure(1))
		}()
		got := r.pull(1, 0)
		r.want("first look", got, "single1 ")
		r.Released(got[0].Queue, 1, queue.Ack)
		r.set("single", func(s *fakeSeat) { s.state = leader.Wait })
		r.wantNoAnswer("without a leader")
		r.SetTenure("single", nil)
		began := time.Now()
		r.want("second look", r.pull(1, 0), "")
		if took := time.Since(began); took != 0 {
			t.Errorf("the second look took %v", took)
		}
	})
}

// An app that dies again and again with what it gets is told of, until it finishes something. It leaves the lease to others that are well.
func TestAnAppThatDiesComesBehindOthers(t *testing.T) {
	runWithRig(t, 1, []string{"single"}, func(r *rig) {
		r.SetTenure("single", tenure(1))
		lose := func(how queue.Result) {
			t.Helper()
			r.publish("single", 1)
			r.Released(r.pull(1, time.Minute)[0].Queue, 1, how)
			time.Sleep(failingSpan)
			synctest.Wait()
		}
		lose(queue.Lost)
		if !r.Status().SuspendedUntil.IsZero() || r.reportedAsFailing() {
			t.Error("suspended after one loss")
		}
		lose(queue.Lost)
		if r.Status().SuspendedUntil.IsZero() || !r.reportedAsFailing() || !r.wanted("single") {
			t.Errorf("suspended until %v, told %v, wants the lease %v: nobody else is there", r.Status().SuspendedUntil, r.reportedAsFailing(), r.wanted("single"))
		}
		r.SetBehind("single", true)
		if r.wanted("single") {
			t.Error("it holds others back")
		}
		lose(queue.Ack)
		if !r.Status().SuspendedUntil.IsZero() || r.reportedAsFailing() {
			t.Error("still behind others after it finished something")
		}
	})
}
