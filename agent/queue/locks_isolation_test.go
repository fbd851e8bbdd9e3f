package queue

import (
	"testing"

	"github.com/fairlead/fairlead/agent/journal"
)

// A job of a quarantined tenant takes its lock while it waits for an idle worker. Other jobs count it as a holder, and obey their own limits.
// The cases with a higher limit record a known fault (see DESIGN.md): no later job should start in them.
func TestAJobThatWaitsToRunAloneHoldsItsLock(t *testing.T) {
	for _, c := range []struct {
		name   string
		line   string
		limit  int
		starts int
	}{
		{"another tenant with the same limit", "p0.b", 1, 0},
		{"another tenant with a higher limit", "p0.b", 3, 2},
		{"the same tenant with the same limit", "p0.a", 1, 0},
		{"the same tenant with a higher limit", "p0.a", 3, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStream(t, fair(1))
			startsAtABusyWorker := func() (n int) {
				for range 10 {
					s.fill()
					s.take++
					if _, ok := s.q.Next(s.now, &Taker{Delivery: journal.Delivery{Boot: "b", Take: s.take}, Accepts: AcceptsShared}); ok {
						n++
					}
				}
				return n
			}
			isolated := s.locked(1, "p0.a", "x", 1)
			s.q.blame(s.q.shareOf(0, "a"), "a", true)
			s.q.blame(s.q.shareOf(0, "a"), "a", true)
			if n := startsAtABusyWorker(); n != 0 {
				t.Fatalf("%d jobs of a quarantined tenant have started at a busy worker", n)
			}

			s.now = s.now.Add(2 * crashMemory) // the quarantine ends
			s.restart()
			s.locked(5, c.line, "x", c.limit)
			if n := startsAtABusyWorker(); n != c.starts {
				t.Errorf("%d later jobs have started, want %d", n, c.starts)
			}
			if got := s.next(9); len(got) != 1 || got[0].Seq != isolated.Seq {
				t.Errorf("an idle worker got %v, want only the isolated job", lines(got))
			}
		})
	}
}
