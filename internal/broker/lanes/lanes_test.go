package lanes

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/broker/groupcommit"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// fakeStream stores messages in the order in which they are sent, and answers each after a moment.
type fakeStream struct {
	mu      sync.Mutex
	stored  []string       // payloads
	free    map[string]int // by subject; a subject without an entry has no limit
	silence bool           // the leader never answers
}

func (s *fakeStream) Store(m *nats.Msg, _ groupcommit.WriteOptions, done func(wire.PubAck, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	if free, limited := s.free[m.Subject]; limited && free == 0 {
		err = &wire.FullError{Reason: wire.FullKey}
	} else {
		s.stored = append(s.stored, string(m.Data))
		if limited {
			s.free[m.Subject]--
		}
	}
	time.AfterFunc(time.Millisecond, func() { done(wire.PubAck{}, err) })
}

func (s *fakeStream) MakeRoom(need CapacityRequest, done func(CapacityResult)) {
	if s.silence {
		return
	}
	time.AfterFunc(time.Second, func() {
		s.mu.Lock()
		s.free[need.Subject] += need.Messages
		s.mu.Unlock()
		done(Freed)
	})
}

func (s *fakeStream) order() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.stored)
}

// publish follows the protocol of Path.Arrive. A publish with steps asks a question that takes so long.
func publish(p *Path, all *sync.WaitGroup, pub Publish, question time.Duration, name string) {
	ticket, straight := p.Arrive(pub)
	all.Add(1)
	store := func() {
		ticket.Store(&nats.Msg{Subject: "d." + pub.Lane, Data: []byte(name)}, Rules{}, func(wire.PubAck, error) {
			ticket.End()
			all.Done()
		})
	}
	if straight {
		store()
		return
	}
	go func() {
		ticket.AwaitID()
		ticket.AwaitNear()
		time.Sleep(question)
		ticket.AwaitTurn()
		store()
		ticket.Release()
	}()
}

func TestEachLaneKeepsItsOrder(t *testing.T) {
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			random, s := rand.New(rand.NewPCG(seed, 0)), new(fakeStream)
			p := New(s, s, "")
			var all sync.WaitGroup
			for i := range 200 {
				pub := Publish{Lane: fmt.Sprint("t", random.IntN(3)), Ordered: true, NeedsQuery: random.IntN(4) == 0}
				if random.IntN(2) == 0 {
					pub.ID, pub.Exclusive = fmt.Sprint(pub.Lane, ":", random.IntN(5)), pub.NeedsQuery
				}
				publish(p, &all, pub, time.Duration(random.IntN(20))*time.Millisecond, fmt.Sprintf("%s %03d", pub.Lane, i))
				time.Sleep(time.Duration(random.IntN(3)) * time.Millisecond)
			}
			all.Wait()
			synctest.Wait()
			byLane := s.order()
			slices.SortStableFunc(byLane, func(a, b string) int { return strings.Compare(a[:2], b[:2]) })
			if len(byLane) != 200 || !slices.IsSorted(byLane) {
				t.Errorf("seed %d: stored %v", seed, byLane)
			}
			if len(p.lanes)+len(p.lastOfID) > 0 {
				t.Errorf("seed %d: %d lanes and %d ids are left", seed, len(p.lanes), len(p.lastOfID))
			}
		})
	}
}

func TestWhoWaitsForASlowPublish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(fakeStream)
		p := New(s, s, "")
		var all sync.WaitGroup
		publish(p, &all, Publish{Lane: "a", ID: "a:1", Exclusive: true, Ordered: true, NeedsQuery: true}, time.Second, "slow")
		publish(p, &all, Publish{Lane: "a", Ordered: true}, 0, "next line")
		publish(p, &all, Publish{Lane: "b", Ordered: true}, 0, "other tenant")
		publish(p, &all, Publish{Lane: "a"}, 0, "single")
		publish(p, &all, Publish{Lane: "a", ID: "a:1"}, 0, "same id")
		all.Wait()
		if got, want := s.order(), []string{"other tenant", "single", "slow", "next line", "same id"}; !slices.Equal(got, want) {
			t.Errorf("stored %q, want %q", got, want)
		}
	})
}

func TestQuestionsRunSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := new(fakeStream), time.Now()
		p := New(s, s, "")
		var all sync.WaitGroup
		for i := range lookAhead {
			publish(p, &all, Publish{Lane: "a", ID: fmt.Sprint(i), Ordered: true, NeedsQuery: true}, time.Second, "")
		}
		all.Wait()
		if took := time.Since(began); took != time.Second+time.Millisecond {
			t.Errorf("took %v, want one question and one write", took)
		}
	})
}

func TestAPublishThatHoldsAgainGoesBackInFront(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(nil, nil, "")
		first, _ := p.Arrive(Publish{Ordered: true})
		second, _ := p.Arrive(Publish{Ordered: true})
		first.Hold()
		third, straight := p.Arrive(Publish{Ordered: true})
		second.Hold()
		first.End()
		if straight || !second.AwaitTurnWithin(time.Second) || third.AwaitTurnWithin(time.Second) {
			t.Error("the third publish does not wait for the second one")
		}
		if second.End(); !third.AwaitTurnWithin(time.Second) {
			t.Error("the third publish never gets its turn")
		}
	})
}

func TestAFullTenantKeepsItsOrderAndHoldsUpNobodyElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStream{free: map[string]int{"d.a": 0}}
		p := New(s, s, "")
		var all sync.WaitGroup
		publish(p, &all, Publish{Lane: "a"}, 0, "a1")
		time.Sleep(10 * time.Millisecond)
		for _, name := range []string{"a2", "b1", "a3"} {
			publish(p, &all, Publish{Lane: name[:1]}, 0, name)
		}
		all.Wait()
		if got, want := s.order(), []string{"b1", "a1", "a2", "a3"}; !slices.Equal(got, want) {
			t.Errorf("stored %q, want %q", got, want)
		}
	})
}

func TestAnUnansweredRequestForRoomEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStream{free: map[string]int{"d.a": 0}, silence: true}
		ticket, _ := New(s, s, "").Arrive(Publish{Lane: "a"})
		_, err := wire.Await(t.Context(), func(done func(wire.PubAck, error)) { ticket.Store(&nats.Msg{Subject: "d.a"}, Rules{}, done) })
		if !errors.Is(err, wire.ErrQueueFull) {
			t.Errorf("got %v, want the refusal", err)
		}
	})
}
