package broker

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// twoBatches is how many messages of a flood may enter before one whose turn it is.
const twoBatches = 128

// storeUnscheduled stores n messages in the delay stream, a microsecond apart and the latest first. They have no schedule, so JetStream leaves
// them where they are.
func (r *rig) storeUnscheduled(n int, d names.Delayed) {
	var stored sync.WaitGroup
	now := time.Now().Add(-time.Millisecond)
	for i := range n {
		if i%inFlight == 0 {
			stored.Wait()
		}
		d.Handle = names.NewHandle(now.Add(-time.Duration(i) * time.Microsecond))
		stored.Add(1)
		r.wire.Store(&nats.Msg{Subject: r.names.DelayPrefix(r.q.Name) + d.Subject(), Header: nats.Header{}}, 0, func(_ wire.PubAck, err error) {
			if err != nil {
				r.t.Error(err)
			}
			stored.Done()
		})
	}
	stored.Wait()
}

// watchEntries calls f before each message that the mover offers to the queue, with the number of those before it.
func (r *rig) watchEntries(f func(before int, m *nats.Msg)) {
	enter, n := r.Delays.Enter, 0
	r.Delays.Enter = func(q config.Queue, m *nats.Msg, done func(wire.PubAck, error)) {
		f(n, m)
		n++
		enter(q, m, done)
	}
}

// entered waits for a message in the queue, for as long as JetStream or the mover makes progress.
func (r *rig) entered(line string) *wire.Stored {
	r.t.Helper()
	for state := ""; ; time.Sleep(20 * time.Millisecond) {
		var m *wire.Stored
		until(r.t, line+" is in the queue", func() bool {
			before := state
			if info, err := r.wire.Info(testContext(r.t), "FL_DELAY_orders", "", 0); err == nil {
				state = fmt.Sprint(info.State)
			}
			m, _ = r.wire.Read(testContext(r.t), "FL_Q_orders", wire.Look{Last: "fl.q.orders." + line})
			return m != nil || state != before
		})
		if m != nil {
			return m
		}
	}
}

// enteredBefore counts the messages that entered the queue between a time and m.
func (r *rig) enteredBefore(m *wire.Stored, since time.Time) uint64 {
	r.t.Helper()
	first, err := r.wire.Read(testContext(r.t), "FL_Q_orders", wire.Look{Time: &since})
	if err != nil || first == nil {
		r.t.Fatalf("nothing entered after %v: %v", since, err)
	}
	return m.Seq - first.Seq
}

// FAIRLEAD_FLOOD sets another size for the flood.
func TestAHighDelayedMessageOvertakesAFlood(t *testing.T) {
	if os.Getenv("FAIRLEAD_SLOW") == "" {
		t.Skip("set FAIRLEAD_SLOW=1")
	}
	flood := scaletest.Size(20_000)
	if n, err := strconv.Atoi(os.Getenv("FAIRLEAD_FLOOD")); err == nil {
		flood = n
	}
	r := newRig(t, nil)
	first := r.publish(1, "first", "").Seq
	at := time.Now().Add(6*time.Second + time.Duration(flood)*100*time.Microsecond)
	due := at.Add(time.Duration(scaletest.Size(100)) * time.Millisecond)
	r.delayMany(flood, Publication{Level: 2, Key: "whale", At: at})
	r.delayMany(1, Publication{Level: 2, Key: "quiet", At: due})
	r.delayMany(1, Publication{Level: 0, Key: "urgent", At: due})
	if time.Now().After(at) {
		t.Fatal("the flood was not published in time")
	}
	brought := make(chan *wire.Stored, 1)
	r.watchEntries(func(_ int, m *nats.Msg) {
		if m.Subject == "fl.q.orders.p0.urgent" && len(brought) == 0 {
			original, _ := r.wire.Read(t.Context(), "FL_DELAY_orders", wire.Look{Seq: 1, Filter: "fl.delay.orders.*.p0.>"})
			brought <- original
		}
	})
	r.mover()
	time.Sleep(time.Until(at))
	urgent, quiet := r.entered("p0.urgent"), r.entered("p2.quiet")
	original, lower := <-brought, r.enteredBefore(urgent, due)
	if original == nil {
		t.Fatal("the urgent one has no original")
	}
	scaletest.Report(t, "%d entered before it once it was due; it waited %d ms for JetStream and %d ms for the agent",
		lower, original.Time.Sub(due).Milliseconds(), urgent.Time.Sub(original.Time).Milliseconds())
	t.Logf("it was number %d, and the quiet tenant's was number %d", urgent.Seq-first, quiet.Seq-first)
	if lower > twoBatches || urgent.Seq-first > uint64(flood/4) {
		t.Error("it waited behind the flood")
	}
	if quiet.Seq > urgent.Seq+twoBatches {
		t.Error("the quiet tenant waited behind the flood")
	}
}

// A message that falls due while a flood enters has its turn at once, alone or at the end of a burst.
func TestADueMessageJoinsAFlood(t *testing.T) {
	for _, class := range longtest.Size([]string{"p2"}, []string{"p0", "d", "p2"}) {
		for _, burst := range longtest.Size([]int{600}, []int{0, 600}) {
			bubble.Run(t, fmt.Sprint(class, " behind ", burst), func(t *testing.T) {
				const arrival = 100
				r := newRig(t, nil)
				whale := names.Delayed{Due: true, Class: "p2", Token: "whale"}
				r.storeUnscheduled(2000, whale)
				first := r.publish(1, "first", "").Seq
				r.watchEntries(func(before int, _ *nats.Msg) {
					if before == arrival {
						r.storeUnscheduled(burst, whale)
						r.storeUnscheduled(1, names.Delayed{Due: true, Class: class, Token: "other"})
					}
				})
				r.mover()
				if n := r.entered(class+".other").Seq - first - arrival; n > twoBatches {
					t.Errorf("%d entered before it", n)
				}
			})
		}
	}
}

// A flood waits for an urgent message that JetStream has yet to bring, but not for ever.
func TestAFloodWaitsForALateUrgentMessage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.storeUnscheduled(300, names.Delayed{Due: true, Class: "p2", Token: "whale"})
		r.storeUnscheduled(1, names.Delayed{Class: "p0", Token: "late"})
		began := time.Now()
		r.mover()
		until(t, "the flood has entered", func() bool { return r.stored() >= 300 })
		if n := r.enteredBefore(r.entered("p2.whale"), began.Add(time.Second)); n != 299 {
			t.Errorf("%d did not wait", 299-n)
		}
	})
}

// A flood that waits for room is listed once, however often the mover looks.
func TestAWaitingFloodIsNotListedAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(q *config.Queue) { q.Limits.MaxMessages = 1 })
		r.publish(0, "first", "")
		r.storeUnscheduled(5000, names.Delayed{Due: true, Class: "p0", Token: "whale"})
		var tries atomic.Int64
		r.watchEntries(func(int, *nats.Msg) { tries.Add(1) })
		r.mover()
		until(t, "the mover has tried", func() bool { return tries.Load() > 0 })
		bytes, from := r.wire.NC.Stats().InBytes, tries.Load()
		r.storeUnscheduled(1, names.Delayed{Due: true, Class: "p0", Token: "other"})
		until(t, "it has tried again", func() bool { return tries.Load() >= from+10 })
		if each := int64(r.wire.NC.Stats().InBytes-bytes) / (tries.Load() - from); each > 10_000 {
			t.Errorf("each try read %d bytes", each)
		}
	})
}

// More messages than one page lists, or than the mover remembers, enter once, in turns and by time.
func TestAFloodBeyondTheMoversWindow(t *testing.T) {
	longtest.Only(t)
	const each = 52_000
	r := newRig(t, nil)
	r.storeUnscheduled(each, names.Delayed{Due: true, Class: "p1", Token: "a"})
	r.storeUnscheduled(each, names.Delayed{Due: true, Class: "p1", Token: "b"})
	r.storeUnscheduled(1, names.Delayed{Due: true, Class: "p1", Token: "quiet"})
	r.storeUnscheduled(1, names.Delayed{Due: true, Class: "p2", Token: "last"})
	began := time.Now()
	r.mover()
	if n := r.enteredBefore(r.entered("p1.quiet"), began); n != 2 {
		t.Errorf("%d entered before the quiet tenant's", n)
	}
	if n := r.enteredBefore(r.entered("p2.last"), began); n != 2*each+1 {
		t.Errorf("%d entered before the lowest", n)
	}
	handles, previous, repeats := map[string][]string{}, "", 0
	err := r.wire.Scan(testContext(t), "FL_Q_orders", jetstream.ConsumerConfig{}, math.MaxInt, func(s *wire.Stored) {
		handles[s.Subject] = append(handles[s.Subject], s.Header.Get(headers.Delayed))
		if s.Subject == previous {
			repeats++
		}
		previous = s.Subject
	})
	if err != nil || repeats > 0 {
		t.Errorf("%d entered out of turn, %v", repeats, err)
	}
	for _, subject := range []string{"fl.q.orders.p1.a", "fl.q.orders.p1.b"} {
		if list := handles[subject]; !slices.IsSorted(list) || len(slices.Compact(list)) != each {
			t.Errorf("the %d of %s are incomplete or out of order", len(list), subject)
		}
	}
}
