package leader

import (
	"testing"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// Very many messages can be given up at once. When one of them has become a dead letter, those that wait for others are not looked through.
func TestWhoWaitsForManyIsCheap(t *testing.T) {
	const each = 500
	w := &stubWorld{}
	l := leaderOf(w, journal.NewState())
	over := 0
	for first := range uint64(100) {
		seqs := make([]uint64, each)
		for i := range seqs {
			seqs[i] = first*each + uint64(i) + 1
		}
		l.whenFinished(&finishWaiter{seqs: seqs, then: func() { over++ }})
	}
	if allocated := testing.AllocsPerRun(1, func() { l.notifyFinishWaiters(0, nil) }); allocated > 50 {
		t.Errorf("it allocates %v times", allocated)
	}
	l.q.State().Finished.Raise(10*each + 1)
	if l.notifyFinishWaiters(0, nil); over != 10 || len(l.dead.waiters) != 90 {
		t.Errorf("%d are over, and %d wait", over, len(l.dead.waiters))
	}
}
