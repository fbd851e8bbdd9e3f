package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// member is an agent's seat in a queue that has a leader.
type member struct {
	*leader.Seat
	work chan struct{}
}

// join gives an agent a seat. It can be called on any goroutine.
func (r *rig) join(boot string) *member {
	s := &member{work: make(chan struct{}, 1)}
	loop := loop.New()
	def := *r.force.Load()
	w, err := r.NewWorld(def.Name, func() config.Queue { return *r.force.Load() }, loop)
	if err != nil {
		panic(err)
	}
	s.Seat = leader.Sit(loop, leader.Options{
		Definition: def, Agent: boot, Boot: boot, World: w, Logger: hclog.NewNullLogger(), Track: r.Tracking(loop, w.Parse),
		Patience: r.leaderPatience,
		Work: func() {
			select {
			case s.work <- struct{}{}:
			default:
			}
		},
	})
	r.Notify(func(up bool) {
		if up {
			s.Post((*leader.Member).Reconnected)
		}
		r.away.Store(!up)
	})
	r.t.Cleanup(func() { s.Close(); w.Close() })
	return s
}

// take takes up to n messages, waiting for the first.
func (s *member) take(t testing.TB, n int) (got []queue.Taken, no uint64) {
	t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); {
		c := make(chan leader.TakeResult, 1)
		s.Take(leader.Take{Max: n}, func(r leader.TakeResult) { c <- r })
		r := wait(t, c, "a take")
		if len(r.Taken) > 0 {
			return r.Taken, r.No
		}
		if r.State == leader.Dry {
			select {
			case <-s.work:
			case <-time.After(patience):
				t.Fatal("nobody said that there is work")
			}
			continue
		}
		time.Sleep(5 * time.Millisecond)
	}
	t.Fatal("nothing came")
	return nil, 0
}

func (s *member) settle(t testing.TB, x queue.Settlement) queue.Status {
	t.Helper()
	c := make(chan queue.Status, 1)
	s.Post(func(m *leader.Member) { m.Settle([]queue.Settlement{x}, func(st []queue.Status) { c <- st[0] }) })
	return wait(t, c, "the answer to a settlement")
}

// Who wants to be sure gets what was stored before, also if the leader has not heard of it yet.
func TestASureTakeFindsWhatIsStored(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newRig(t, nil)
		b := a.another()
		a.leaderPatience, b.leaderPatience = patience, patience // such a take waits for a part of it, which a busy machine can use up
		a.publish(0, "acme", "first")
		a.finish()
		for i := range 300 {
			b.publish(0, "acme", fmt.Sprint(i))
			c := make(chan leader.TakeResult, 1)
			b.seat().Take(leader.Take{Max: 1, Sure: true}, func(r leader.TakeResult) { c <- r })
			if r := wait(t, c, "a take"); len(r.Taken) != 1 {
				t.Fatalf("message %d is not there: %+v", i, r)
			}
		}
	})
}

// Two agents take from one queue in one order.
func TestLeaderOnAServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newRig(t, nil)
		b := a.another()
		a.publish(2, "acme", "low")
		a.finish()
		for i := range 5 {
			a.publish(i%3, "acme", fmt.Sprint(i))
		}
		b.last.Store(a.last.Load())
		var order []string
		for i := range 5 {
			order = append(order, string([]*rig{a, b}[i%2].finish().Data))
		}
		if s := fmt.Sprint(order); s != "[0 3 1 4 2]" {
			t.Errorf("got %s", s)
		}
		a.awaitFinished()
	})
}

// A large backlog is read with a consumer. When that goes, nothing is left out, and nothing comes twice.
func TestReadingSurvivesItsConsumer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		const all = 12_000
		r.backlog(all, "p1.acme")
		stream, err := r.wire.JS.Stream(testContext(t), r.names.Stream(r.q.Name))
		if err != nil {
			t.Fatal(err)
		}
		deleted := 0
		for next := 0; next < all; {
			for name := range stream.ConsumerNames(testContext(t)).Name() {
				if stream.DeleteConsumer(testContext(t), name) == nil {
					deleted++
				}
			}
			for _, m := range r.take(min(all-next, 1000)) {
				if string(m.Data) != fmt.Sprint(next) {
					t.Fatalf("message %s comes in the place of %d", m.Data, next)
				}
				next++
			}
		}
		if deleted == 0 {
			t.Error("there was no consumer to delete")
		}
	})
}

func acks(list []*Message) (all []queue.Settlement) {
	for _, m := range list {
		all = append(all, queue.Settlement{Seq: m.Seq, Delivery: journal.Delivery{Boot: m.Boot, Take: m.Take}, Result: queue.Ack})
	}
	return all
}

// What an app has said counts, also when its agent ends in the same moment.
func TestAnAckBeforeTheEndCounts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newRig(t, nil)
		b := a.another()
		for i := range 20 {
			a.publish(0, "acme", fmt.Sprint(i))
		}
		held := a.take(20)
		a.seat().Post(func(m *leader.Member) { m.Settle(acks(held), func([]queue.Status) {}) })
		a.seat().Close()
		n := -1
		until(t, "the other agent leads", func() bool { n = b.countUnfinished(); return n >= 0 })
		if n > 0 {
			t.Errorf("%d messages are to be delivered again", n)
		}
	})
}

// An app sends its settlements and asks for more at the same time: one record of the journal has both, whichever agent it is at.
func TestSettlementsAndTheNextMessagesAreOneRecord(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		first := newRig(t, nil)
		for i := range 120 {
			first.publish(0, "acme", fmt.Sprint(i))
		}
		for _, r := range []*rig{first, first.another()} { // the first one leads
			// When another record is confirmed in the same moment, the next one begins before the settlements are there.
			for try := 1; !oneRecord(t, r); try++ {
				if try == 3 {
					t.Fatal("three records had messages that were handed out, and none that were finished")
				}
			}
		}
	})
}

// oneRecord takes 10 messages and settles as many, and reports whether one record has both.
func oneRecord(t *testing.T, r *rig) bool {
	t.Helper()
	held, arrived := r.take(10), make(chan struct{})
	r.seat().Post(func(*leader.Member) { <-arrived }) // all that follows is there when it is handled
	r.seat().Post(func(m *leader.Member) { m.Settle(acks(held), func([]queue.Status) {}) })
	taken := make(chan leader.TakeResult, 1)
	r.seat().Take(leader.Take{Max: 10}, func(x leader.TakeResult) { taken <- x })
	close(arrived)
	if x := wait(t, taken, "the next messages"); len(x.Taken) != 10 {
		t.Fatalf("%d messages came, want 10", len(x.Taken))
	}
	stream, err := r.wire.JS.Stream(testContext(t), r.names.Journal(r.q.Name))
	if err != nil {
		t.Fatal(err)
	}
	for seq := stream.CachedInfo().State.LastSeq; ; seq-- { // the last ones may be about something else
		m, err := stream.GetMsg(testContext(t), seq)
		if err != nil {
			t.Fatal(err)
		}
		record, err := journal.Decode(m.Data)
		if err != nil {
			t.Fatal(err)
		}
		count := map[journal.Kind]int{}
		for _, op := range record.Ops {
			count[op.Kind]++
		}
		if count[journal.Out] > 0 {
			return count[journal.Out] == 10 && count[journal.Done] == 10
		}
	}
}
