package broker

import (
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/internal/scaletest"
)

// delayMany publishes n equal messages for later.
func (r *rig) delayMany(n int, p Publication) {
	var stored sync.WaitGroup
	for range n {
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
	r := newRig(t, nil)
	for level, n := range map[int]int{-1: 300, 0: 20, 1: 5, 2: 700} {
		r.delayMany(n, Publication{Level: level, At: time.Now().Add(time.Hour)})
	}
	before := r.wire.NC.Stats().InBytes
	if counts, err := r.Delays.Counts(within(t), r.q); err != nil || !slices.Equal(counts, []uint64{20, 305, 700}) {
		t.Errorf("%v, %v", counts, err)
	}
	if read := r.wire.NC.Stats().InBytes - before; read > 10_000 {
		t.Errorf("counting read %d bytes", read)
	}
	r.delayed(time.Hour, Publication{Level: 2})
	until(t, "the new one is counted", func() bool {
		counts, _ := r.Delays.Counts(within(t), r.q)
		return slices.Equal(counts, []uint64{20, 305, 701})
	})
}

func TestAHighDelayedMessageOvertakesAFlood(t *testing.T) {
	if os.Getenv("FAIRLEAD_SLOW") == "" {
		t.Skip("set FAIRLEAD_SLOW=1")
	}
	flood := scaletest.Size(20_000)
	r := newRig(t, nil)
	first := r.publish(1, "first", "").Seq
	at := time.Now().Add(8 * time.Second)
	r.delayMany(flood, Publication{Level: 2, Key: "whale", At: at})
	r.delayMany(1, Publication{Level: 0, Key: "urgent", At: at.Add(time.Duration(scaletest.Size(100)) * time.Millisecond)})
	r.mover()
	time.Sleep(time.Until(at))
	var urgent *wire.Stored
	until(t, "the high one is in the queue", func() bool {
		urgent, _ = r.wire.Read(within(t), "FL_Q_orders", wire.Look{Last: "fl.q.orders.p0.urgent"})
		return urgent != nil
	})
	scaletest.Report(t, "it entered as number %d, after %d ms", urgent.Seq-first, urgent.Time.Sub(at).Milliseconds())
	if urgent.Seq-first > uint64(flood/4) {
		t.Error("it waited behind the flood")
	}
}
