package broker

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// inFlight is how many writes of a flood are under way at most. All at once could time out.
const inFlight = 2000

// delayMany publishes n equal messages for later.
func (r *rig) delayMany(n int, p Publication) {
	var stored sync.WaitGroup
	for i := range n {
		if i%inFlight == 0 {
			stored.Wait()
		}
		stored.Add(1)
		r.publishAt(p.At.Add(-time.Second), new(r.q), p, func(_ Receipt, err error) {
			if err != nil {
				r.t.Error(err)
			}
			stored.Done()
		})
	}
	stored.Wait()
}

func TestManyDelayedMessagesAreCountedWithoutAList(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		for level, n := range map[int]int{-1: 300, 0: 20, 1: 5, 2: 700} {
			r.delayMany(n, Publication{Level: level, At: time.Now().Add(time.Hour)})
		}
		before := r.wire.NC.Stats().InBytes
		if counts, err := r.Delays.Counts(testContext(t), r.q); err != nil || !slices.Equal(counts, []uint64{20, 305, 700}) {
			t.Errorf("%v, %v", counts, err)
		}
		if read := r.wire.NC.Stats().InBytes - before; read > 10_000 {
			t.Errorf("counting read %d bytes", read)
		}
		r.delayed(time.Hour, Publication{Level: 2})
		until(t, "the new one is counted", func() bool {
			counts, _ := r.Delays.Counts(testContext(t), r.q)
			return slices.Equal(counts, []uint64{20, 305, 701})
		})
	})
}
