package leader

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// countingTracker implements only the released Tracker interface.
type countingTracker struct {
	noopTracker
	settled int
}

func (c *countingTracker) Settle(now time.Time, s *queue.Settlement) queue.Status {
	c.settled++
	return c.Queue.Settle(now, s)
}

func TestATrackerThatIsNoObserverGetsEverySettlement(t *testing.T) {
	s := newFixture(t, 1)
	a := s.agents[0]
	tracker := &countingTracker{noopTracker: noopTracker{a.member.lead.q}}
	a.member.lead.tracker = tracker
	s.store(3, "p0.k1")
	answered := false
	a.member.Settle(s.hold(a, 3, queue.Ack), func([]queue.Status) { answered = true })
	s.until("the acks are answered", func() bool { return answered })
	if tracker.settled != 3 {
		t.Errorf("the tracker saw %d settlements", tracker.settled)
	}
}
