package queue

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// Reads that skip messages and claim to be complete delay those messages; the cleaner never removes them.
func TestASkippedReadMeansALateMessage(t *testing.T) {
	for seed := range longtest.Size[uint64](2, 40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			const all = 400
			chance := rand.New(rand.NewPCG(seed, 0))
			def := fair(2)
			def.FairShare.Enabled = seed%2 == 0
			s := newStream(t, def)
			delivered := 0
			for round := 0; delivered < all; round++ {
				if round > 10*all {
					t.Fatalf("%d of %d were delivered", delivered, all)
				}
				for range min(20, all-s.last) {
					s.publish(fmt.Sprintf("p%d.t%d", chance.IntN(2), chance.IntN(3)))
				}
				for _, r := range s.q.Reads() {
					stored := s.messages
					if !r.Sure {
						s.messages = slices.DeleteFunc(slices.Clone(stored), func(*Message) bool { return chance.IntN(20) == 0 })
					}
					s.answer(r)
					s.messages = stored
				}
				got := s.q.Take(s.now, journal.Delivery{Boot: "b", Take: 1}, 0, 16)
				s.ack(got)
				delivered += len(got)
				s.q.NoteBegins(1)
				if round%4 == 3 {
					s.clean(true, some) // fails if it removes an unfinished message
					s.q.Audit()
				}
				if round < 30 && chance.IntN(10) == 0 {
					s.restart()
				}
			}
		})
	}
}

func TestARingEvictsReturnedMessages(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Hour} {
		s := newStream(t, fair(2))
		s.publish("p1.a", "p1.b")
		for _, m := range s.next(2) {
			s.settle(m, Nack, delay)
		}
		s.publish("p1.a", "p0.a")
		newcomer := Newcomer{Line: "p0.a", Bytes: 2}
		victims, verdict := s.q.Evictable(s.now, newcomer)
		for ; verdict == Unread; victims, verdict = s.q.Evictable(s.now, newcomer) {
			s.fill()
		}
		if len(victims) != 2 || victims[0].Seq != 1 || victims[1].Seq != 2 {
			t.Fatalf("delay %v: the victims are %+v", delay, victims)
		}
		s.q.Remove(victims[0], journal.Evicted)
		s.q.DeadLetter(victims[1], journal.Evicted)
		if got := takeAndReset(&s.effects().GivenUp); !slices.Equal(got, []uint64{2}) || s.q.state.Back[2].Attempt != 1 {
			t.Errorf("delay %v: given up are %v, %+v", delay, got, s.q.state.Back[2])
		}
		s.q.DeadLettered(2)
		s.now = s.now.Add(delay)
		if got := s.order(9, 1); got != "p0.a p1.a" || len(s.q.shares) > 0 {
			t.Errorf("delay %v: then came %q, and %d shares are left", delay, got, len(s.q.shares))
		}
	}
}
