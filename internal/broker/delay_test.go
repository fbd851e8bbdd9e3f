package broker

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// moverPoll is how often the mover looks for due jobs, and so how late one may enter its queue.
const moverPoll = 500 * time.Millisecond

// mover moves due messages in the background, until the returned function is called or the test ends.
func (r *rig) mover() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.Delays.Move(ctx, r.q.Name, func() (config.Queue, bool) { return *r.force.Load(), true })
	}()
	stop = sync.OnceFunc(func() { cancel(); <-done })
	r.t.Cleanup(stop)
	return stop
}

// delayed publishes a message for later and returns its handle.
func (r *rig) delayed(after time.Duration, p Publication) string {
	r.t.Helper()
	now := time.Now() // one reading for both: however slow the machine is, the message is published before its time
	p.At = now.Add(after)
	stored := make(chan Receipt, 1)
	r.publishAt(now, new(r.q), p, func(receipt Receipt, err error) {
		if err != nil {
			r.t.Error(err)
		}
		stored <- receipt
	})
	receipt := wait(r.t, stored, "the receipt of a delayed message")
	if receipt.Delayed == "" || receipt.Seq != 0 || receipt.Duplicate {
		r.t.Fatalf("the receipt is %+v", receipt)
	}
	return receipt.Delayed
}

// delayedUnder counts the delayed messages whose subjects match a filter.
func (r *rig) delayedUnder(filter string) int {
	r.t.Helper()
	info, err := r.wire.Subjects(testContext(r.t), "FL_DELAY_orders", "fl.delay.orders."+filter)
	if err != nil {
		r.t.Fatal(err)
	}
	return len(info.State.Subjects)
}

// awaitDue waits until n messages have become due, and nobody moved them.
func (r *rig) awaitDue(n int) {
	r.t.Helper()
	until(r.t, fmt.Sprintf("%d messages are due", n), func() bool { return r.delayedUnder("due.>") == n })
}

// leftDelayed counts the delayed messages, due ones included.
func (r *rig) leftDelayed() int { return r.delayedUnder("*.*.>") }

func (r *rig) cancelDelayed(handle string) {
	r.t.Helper()
	if done, err := r.CancelDelayed(testContext(r.t), r.q, handle); !done || err != nil {
		r.t.Fatalf("cancelled: %t, %v", done, err)
	}
}

// A delayed message enters its queue as it was published, at its time, and not before.
func TestADelayedMessageComesAsItWasPublished(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.mover()
		begin := time.Now()
		const after = 4 * time.Second
		r.delayed(after, Publication{
			Level: 0, Key: "a.c", Weight: 2500, ID: "i1", ContentType: "text/plain", Headers: map[string]string{"traceparent": "00-1", "x": "y"},
			Data: []byte("hello"), TTL: time.Minute,
		})
		published := time.Now()
		if s, err := r.wire.Read(t.Context(), r.names.Stream(r.q.Name), wire.Look{Seq: 1, Filter: ">"}); err != nil || r.stored() != 1 || !isStandIn(s.Header) {
			t.Errorf("the queue has more than the stand-in of its id: %v", err)
		}
		m := r.take(1)[0]
		if took := time.Since(begin); took < after || took > after+moverPoll { // JetStream has brought it, and no look for what is overdue
			t.Errorf("it came after %v", took)
		}
		if string(m.Data) != "hello" || m.ID != "i1" || m.Key != "a.c" || m.Level != 0 || m.Weight != 2500 || m.ContentType != "text/plain" || m.Attempt != 1 ||
			len(m.Headers) != 2 || m.Headers["traceparent"] != "00-1" || m.Headers["x"] != "y" {
			t.Errorf("the message is %+v", m)
		}
		// What it has to live counts from when it was published.
		if m.Expires.Before(begin.Add(time.Minute)) || m.Expires.After(published.Add(time.Minute)) {
			t.Errorf("it expires at %v, published between %v and %v", m.Expires, begin, published)
		}
		r.settle(m, queue.Ack, "")
		r.awaitFinished()
		until(t, "nothing is left", func() bool { return r.leftDelayed() == 0 })
		until(t, "it is counted", func() bool { return r.counters.DelayedMoved.Load() > 0 }) // when the mover hears that it is stored
		if n := r.counters.DelayedMoved.Load(); n != 1 {
			t.Errorf("%d were moved", n)
		}
	})
}

// A time that has passed is now.
func TestATimeThatHasPassedIsNow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		receipt, err := r.Publish(testContext(t), r.q, Publication{Level: -1, Data: []byte("x"), At: time.Now().Add(-time.Hour)})
		if err != nil || receipt.Seq == 0 || receipt.Delayed != "" {
			t.Fatalf("%+v, %v", receipt, err)
		}
	})
}

// Messages without a priority follow the queue's default of the time when they come.
func TestADelayedMessageWithoutAPriorityFollowsTheDefault(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, arrivalOrder)
		r.delayed(1200*time.Millisecond, Publication{Level: -1, Data: []byte("x")}) // at its time it is there twice for a moment
		r.define(definition(func(q *config.Queue) { arrivalOrder(q); q.DefaultPriority = 2 }))
		counts, err := r.Delays.Counts(testContext(t), r.q)
		if err != nil || fmt.Sprint(counts) != "[0 0 1]" {
			t.Errorf("counted %v, %v", counts, err)
		}
		r.mover()
		if m := r.take(1)[0]; string(m.Data) != "x" || m.Level != 2 {
			t.Errorf("%+v", m)
		}
	})
}

func TestADelayedIDIsStoredOncePerKey(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		first := r.delayed(time.Hour, Publication{Level: -1, Key: "a", ID: "1"})
		again, err := r.Publish(testContext(t), r.q, Publication{Level: -1, Key: "a", ID: "1", At: time.Now().Add(time.Hour)})
		if err != nil || !again.Duplicate || again.Delayed != first {
			t.Errorf("the second is %+v, %v; the first %s", again, err, first)
		}
		if other := r.delayed(time.Hour, Publication{Level: -1, Key: "b", ID: "1"}); other == first {
			t.Error("another tenant's message was swallowed")
		}
		if n := r.leftDelayed(); n != 2 {
			t.Errorf("%d are delayed", n)
		}
		// The first is cancelled: its id is free again.
		r.cancelDelayed(first)
		again, err = r.Publish(testContext(t), r.q, Publication{Level: -1, Key: "a", ID: "1", At: time.Now().Add(time.Hour)})
		if err != nil || again.Duplicate || again.Delayed == "" || again.Delayed == first {
			t.Errorf("after the cancel: %+v, %v", again, err)
		}
	})
}

func TestDelayedList(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		for i, after := range []time.Duration{3 * time.Hour, time.Hour, 2 * time.Hour} {
			r.delayed(after, Publication{Level: i, Key: fmt.Sprint("k", i), ID: fmt.Sprint("i", i), Data: []byte("four"), TTL: 24 * time.Hour})
		}
		list, err := r.Delays.List(testContext(t), r.q, 2)
		if err != nil || list.Total != 3 || len(list.Delayed) != 2 {
			t.Fatalf("%+v, %v", list, err)
		}
		for i, want := range []struct {
			level int
			after time.Duration
		}{{1, time.Hour}, {2, 2 * time.Hour}} {
			m := list.Delayed[i]
			if left := time.Until(m.At); m.Priority != want.level || m.Key != fmt.Sprint("k", want.level) || m.ID != fmt.Sprint("i", want.level) ||
				m.Due || m.Bytes != 4 || left > want.after || left < want.after-time.Minute || time.Until(*m.ExpiresAt) < 23*time.Hour {
				t.Errorf("message %d is %+v", i, m)
			}
		}
		counts, err := r.Delays.Counts(testContext(t), r.q)
		if err != nil || fmt.Sprint(counts) != "[1 1 1]" {
			t.Errorf("counted %v, %v", counts, err)
		}
	})
}

// A message that a server whose clock is ahead calls due waits for its time by the agent's clock.
func TestADueMessageOfAServerThatIsAhead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.mover()
		at := time.Now().Add(400 * time.Millisecond)
		d := names.Delayed{Due: true, Class: "p0", Token: "a", Handle: names.NewHandle(at)}
		if _, err := r.wire.JS.PublishMsg(testContext(t), &nats.Msg{Subject: r.names.DelayPrefix(r.q.Name) + d.Subject(), Data: []byte("early")}); err != nil {
			t.Fatal(err)
		}
		until(t, "it is in the queue", func() bool { return r.stored() == 1 })
		if early := time.Until(at); early > 0 {
			t.Errorf("it came %v early", early)
		}
	})
}

// Two agents share what falls due; each message comes once.
func TestTwoMovers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, arrivalOrder)
		other := r.another()
		r.mover()
		other.mover()
		const n = 400
		var all sync.WaitGroup
		for i := range n {
			all.Add(1)
			r.PublishAsync(&r.q, Publication{Level: 0, Data: fmt.Append(nil, i), At: time.Now().Add(time.Second)}, func(_ Receipt, err error) {
				if err != nil {
					t.Error(err)
				}
				all.Done()
			})
		}
		all.Wait()
		came := map[string]int{}
		for _, m := range r.take(n) {
			came[string(m.Data)]++
		}
		until(t, "nothing is left", func() bool { return r.leftDelayed() == 0 })
		if r.stored() != n || len(came) != n {
			t.Errorf("%d are stored, %d different ones came", r.stored(), len(came))
		}
		moved := func() uint64 { return r.counters.DelayedMoved.Load() + other.counters.DelayedMoved.Load() }
		until(t, "the mover that stored the last copy has heard so", func() bool { return moved() >= n })
		if moved() != n {
			t.Errorf("%d were moved", moved())
		}
	})
}

// halfMove does the first half of a move, as a mover that dies before the second: the copy of the oldest message under a filter is stored,
// and the original stays.
func (r *rig) halfMove(filter string) {
	r.t.Helper()
	s, err := r.wire.Read(testContext(r.t), "FL_DELAY_orders", wire.Look{Seq: 1, Filter: "fl.delay.orders." + filter})
	if err != nil || s == nil {
		r.t.Fatal(s, err)
	}
	job, _ := r.Delays.Job(r.q.Name, s)
	if decision, err := r.askDecision(testContext(r.t), r.q.Name, leader.Delays{Due: []queue.DelayedJob{job}}); err != nil || !decision.Enter[0] {
		r.t.Fatal(decision, err)
	}
	d, _ := names.ParseDelayed(strings.TrimPrefix(s.Subject, "fl.delay.orders."))
	h := nats.Header{headers.MsgID: {"=delayed:" + d.Handle}, headers.Delayed: {d.Handle}}
	m := &nats.Msg{Subject: "fl.q.orders." + d.Class + "." + d.Token, Header: h, Data: s.Data}
	if _, err := wire.Await(testContext(r.t), func(done func(wire.PubAck, error)) { r.wire.Store(m, 0, done) }); err != nil {
		r.t.Fatal(err)
	}
}

// A mover that died between the two halves of a move leaves one copy: the leader knows of it, also when the dedup window is over.
func TestAMoverDiesBetweenCopyAndDelete(t *testing.T) {
	for _, window := range []time.Duration{2 * time.Minute, 100 * time.Millisecond} {
		bubble.Run(t, window.String(), func(t *testing.T) {
			r := newRig(t, func(q *config.Queue) { arrivalOrder(q); q.DedupWindow = window })
			r.delayed(150*time.Millisecond, Publication{Level: 0, Data: []byte("once")})
			r.backlog(10, "p0.x")
			r.awaitDue(1)
			r.halfMove("due.>")
			time.Sleep(2 * min(window, 200*time.Millisecond)) // the short window is over
			r.mover()
			until(t, "the original is gone", func() bool { return r.leftDelayed() == 0 })
			if n := r.stored(); n != 11 {
				t.Errorf("%d are stored, want 11", n)
			}
		})
	}
}

// The same when the copy was handed out and finished before the next mover came.
func TestACopyIsFinishedBeforeItsOriginalIsRemoved(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(q *config.Queue) { arrivalOrder(q); q.DedupWindow = 100 * time.Millisecond })
		r.delayed(150*time.Millisecond, Publication{Level: 0, Data: []byte("once")})
		r.awaitDue(1)
		r.halfMove("due.>")
		r.finish()
		until(t, "it has been removed", func() bool { return r.stored() == 0 })
		time.Sleep(200 * time.Millisecond) // the window is over
		r.mover()
		until(t, "the original is gone", func() bool { return r.leftDelayed() == 0 })
		r.delayed(500*time.Millisecond, Publication{Level: 0, Data: []byte("behind")})
		if got := payloads(r.take(1)); got != "behind " || r.stored() != 1 {
			t.Errorf("got %s, %d are stored", got, r.stored())
		}
	})
}

// A raw publisher that gives a handle of its own harms nobody.
func TestAForgedHandle(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, arrivalOrder)
		h := r.delayed(time.Hour, Publication{Level: 0})
		for _, forged := range []string{h, "*", ">", "x y", strings.Repeat("z", 300)} {
			r.publishRaw("p0.x", "forged", headers.Delayed, forged)
		}
		for range 5 {
			r.finish()
		}
		r.awaitFinished()
		if r.leftDelayed() != 1 {
			t.Error("a delayed message is gone")
		}
	})
}

// In a full queue a due message waits, and comes when there is room; nothing else of the queue is changed by that.
func TestADueMessageWaitsForRoom(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(q *config.Queue) { arrivalOrder(q); q.Limits.MaxMessages = 2 })
		r.publish(0, "", "a")
		r.publish(0, "", "b")
		r.mover()
		for i := range 3 {
			r.delayed(200*time.Millisecond, Publication{Level: 0, Data: fmt.Append(nil, "late", i)})
		}
		r.awaitDue(3)
		got := map[string]int{}
		for range 5 {
			got[string(r.finish().Data)]++
			if n := r.stored(); n > 2 {
				t.Errorf("%d are stored", n)
			}
		}
		if len(got) != 5 {
			t.Errorf("got %v", got)
		}
		until(t, "all are counted", func() bool { return r.counters.DelayedMoved.Load() >= 3 }) // when the mover hears that they are stored
		if n := r.counters.DelayedMoved.Load(); n != 3 {
			t.Errorf("%d were moved", n)
		}
	})
}

// A tenant whose own limit is reached holds up nobody else.
func TestAFullTenantHoldsUpNobody(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(q *config.Queue) { q.Limits.MaxMessagesPerKey = 1 })
		r.publish(0, "full", "a")
		r.mover()
		for range 20 {
			r.delayed(150*time.Millisecond, Publication{Level: 0, Key: "full"})
		}
		r.delayed(300*time.Millisecond, Publication{Level: 0, Key: "free", Data: []byte("x")})
		r.take(1) // of the other
		if got := payloads(r.take(1)); got != "x " {
			t.Errorf("got %s", got)
		}
		r.awaitDue(20)
	})
}

// A message that the queue's stream does not take is no reason to move the others more slowly.
func TestATooLargeMessageHoldsUpNobody(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		stream, err := r.wire.JS.Stream(testContext(t), r.names.Stream(r.q.Name))
		if err != nil {
			t.Fatal(err)
		}
		cfg := stream.CachedInfo().Config
		cfg.MaxMsgSize = 1000
		if _, err := r.wire.JS.UpdateStream(testContext(t), cfg); err != nil {
			t.Fatal(err)
		}
		r.delayed(500*time.Millisecond, Publication{Data: make([]byte, 2000)})
		r.awaitDue(1)
		defer r.mover()()
		begin := time.Now()
		for i := range 12 { // one by one: after each failure of the mover its wait would double
			r.delayed(500*time.Millisecond, Publication{Data: []byte("small")})
			until(t, "it is moved", func() bool { return r.stored() == uint64(i+1) })
		}
		if took := time.Since(begin); took > 12*time.Second {
			t.Errorf("the others were moved in %v", took)
		}
		until(t, "it alone is left among the delayed ones", func() bool { return r.leftDelayed() == 1 })
	})
}

// What JetStream brings late, when an agent has already done it, comes once.
func TestAMessageThatJetStreamBringsTooLate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, arrivalOrder)
		r.delayed(5*time.Second, Publication{Level: 0, Data: []byte("once")}) // halfMove must read it before it is due
		r.halfMove("at.>")
		r.awaitDue(1)
		r.mover()
		until(t, "the original is gone", func() bool { return r.leftDelayed() == 0 })
		if n := r.stored(); n != 1 {
			t.Errorf("%d copies", n)
		}
	})
}
