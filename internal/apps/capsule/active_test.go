package capsule

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader/inflight"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// rigWorker is a worker process with one session.
type rigWorker struct {
	r       *rig
	request Request
	stop    func()
	got     chan *broker.Message
}

func (r *rig) worker(slots int) *rigWorker {
	session, stop := context.WithCancel(r.t.Context())
	return &rigWorker{r, Request{Max: 1, Wait: 10 * time.Second, Worker: new(inflight.Worker), Session: session, Slots: slots}, stop, make(chan *broker.Message, 9)}
}

// ask opens a pull.
func (w *rigWorker) ask() {
	go func() {
		got, _ := w.r.Pull(w.request.Session, w.request)
		for _, m := range got {
			w.got <- m
		}
	}()
	synctest.Wait()
}

// want checks which job the worker has got by now, and its fence.
func (w *rigWorker) want(what, want string) (m *broker.Message) {
	w.r.t.Helper()
	synctest.Wait()
	got := ""
	if len(w.got) > 0 {
		m = <-w.got
		got = fmt.Sprint(m.Queue, m.Seq, " fence ", m.Fence())
	}
	expect.Equal(w.r.t, what, got, want)
	return m
}

// withTwoWorkers runs a test in which a has the first job of the queue "single", and b has an open pull.
func withTwoWorkers(t *testing.T, concurrency int, test func(r *rig, a, b *rigWorker, first *broker.Message)) {
	runWithRig(t, concurrency, []string{"single", "later"}, func(r *rig) {
		a, b := r.worker(1), r.worker(1)
		r.SetTenure("single", tenure(100))
		r.publish("single", 1, 2, 3)
		a.ask()
		first := a.want("the first job", "single1 fence 100")
		b.ask()
		test(r, a, b, first)
	})
}

func TestTheActiveWorkerKeepsTheQueueAndItsFence(t *testing.T) {
	for _, how := range []queue.Result{queue.Ack, queue.Reject} {
		withTwoWorkers(t, 9, func(r *rig, a, b *rigWorker, _ *broker.Message) {
			r.Released("single", 1, how)
			time.Sleep(activePatience - time.Millisecond)
			b.want("the neighbour's job", "")
			a.ask()
			a.want("the next job", "single2 fence 100")
		})
	}
}

func TestANeighbourFollowsWithAHigherFence(t *testing.T) {
	for name, end := range map[string]func(r *rig, a *rigWorker, first *broker.Message){
		"a nack":   func(r *rig, a *rigWorker, _ *broker.Message) { r.Released("single", 1, queue.Nack); a.ask() },
		"a snooze": func(r *rig, _ *rigWorker, _ *broker.Message) { r.Released("single", 1, queue.Snooze) },
		"a loss":   func(r *rig, _ *rigWorker, _ *broker.Message) { r.Released("single", 1, queue.Lost) },
		"a stop":   func(r *rig, a *rigWorker, first *broker.Message) { r.ack(first); a.stop() },
		"a silence": func(r *rig, _ *rigWorker, first *broker.Message) {
			r.ack(first)
			time.Sleep(activePatience + time.Microsecond)
		},
		"an error": func(r *rig, _ *rigWorker, first *broker.Message) {
			r.Failed(first, queue.Reject, 0)
			r.Released("single", 1, queue.Reject)
		},
	} {
		withTwoWorkers(t, 9, func(r *rig, a, b *rigWorker, first *broker.Message) {
			end(r, a, first)
			b.want("the job after "+name, "single2 fence 101")
		})
	}
}

func TestAFailingWorkerYieldsEvenIfItHasWaitedLonger(t *testing.T) {
	runWithRig(t, 9, []string{"single"}, func(r *rig) {
		a, b := r.worker(4), r.worker(1)
		r.SetTenure("single", tenure(100))
		r.publish("single", 1, 2)
		a.ask()
		a.ask()
		b.ask()
		r.Released("single", 1, queue.Nack)
		b.want("the next job", "single2 fence 101")
	})
}

func TestAFullWorkerDoesNotHoldTheQueueUp(t *testing.T) {
	runWithRig(t, 9, []string{"single", "later"}, func(r *rig) {
		a, b := r.worker(1), r.worker(1)
		r.SetTenure("single", tenure(100))
		r.publish("single", 1)
		a.ask()
		r.ack(a.want("the first job", "single1 fence 100"))
		r.publish("later", 1, 2)
		a.ask()
		a.want("the job that fills the worker", "later1 fence 0")
		r.publish("single", 2)
		b.ask()
		b.want("the neighbour's job", "single2 fence 101")
	})
}

func TestALaterQueueLeavesTheActiveWorkerASlotOfTheCapsule(t *testing.T) {
	withTwoWorkers(t, 1, func(r *rig, a, b *rigWorker, first *broker.Message) {
		r.publish("later", 1)
		r.ack(first)
		b.want("the neighbour's job", "")
		a.ask()
		a.want("the next job", "single2 fence 100")
	})
}

// Workers without a session count as one, so only a lost attempt raises their fence. When the epoch has no number left, the
// capsule asks for a new one.
func TestTheFenceStaysWithinTheReservedNumbers(t *testing.T) {
	runWithRig(t, 1, []string{"single"}, func(r *rig) {
		r.SetTenure("single", tenure(1))
		next := func(fence uint64, how queue.Result) {
			r.publish("single", 1)
			if got := r.pull(1, time.Minute)[0].Fence(); got != fence {
				r.t.Fatalf("the fence is %d, want %d", got, fence)
			}
			r.Released("single", 1, how)
		}
		next(1, queue.Ack)
		next(1, queue.Nack)
		for fence := range uint64(ReservedFences + 1) {
			next(fence+1, []queue.Result{queue.Lost, queue.TimedOut}[fence%2])
		}
		r.publish("single", 1)
		r.want("without a number", r.pull(1, time.Second), "")
		expect.Equal(r.t, "the lease is wanted", r.wanted("single"), false)
		r.SetTenure("single", nil)
		expect.Equal(r.t, "the lease is wanted again", r.wanted("single"), true)
		r.SetTenure("single", tenure(ReservedFences+2))
		expect.Equal(r.t, "the next epoch's fence", r.pull(1, time.Minute)[0].Fence(), ReservedFences+2)
	})
}

// The neighbour has been busy with a later queue for long. No pull is open between the ack and the active worker's next pull.
func TestTheLeaseOutlastsTheGapAfterASlowJob(t *testing.T) {
	withTwoWorkers(t, 9, func(r *rig, _, b *rigWorker, first *broker.Message) {
		r.publish("later", 1)
		time.Sleep(2 * yieldAfter)
		b.want("the neighbour's job", "later1 fence 0")
		r.ack(first)
		time.Sleep(activePatience - time.Millisecond)
		expect.Equal(t, "the lease is wanted in the gap", r.wanted("single"), true)
		time.Sleep(2 * time.Millisecond)
		expect.Equal(t, "the lease is wanted after a longer silence", r.wanted("single"), false)
	})
}
