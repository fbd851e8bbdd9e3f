package deadletters

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// A ring that protects young letters keeps one part in reserveDivisor of its stream free, and at least the room for
	// one more letter of the size at hand.
	reserveDivisor = 32
	// lookLife is how long a look at the stream's size is used.
	lookLife = 250 * time.Millisecond
)

var errReserved = &wire.FullError{Reason: wire.FullBytes}

// reserve keeps the last room of a ring free for urgent writes. Failed jobs that wait can fill their queue, so that no dead
// letter can be retried. An urgent write then moves one of them here, which makes room for the retry.
//
// Only the leader's agent stores dead letters, so it can count what it has written since it last looked at the stream.
type reserve struct {
	inFlight atomic.Int64 // the bytes of the writes that a look may not include
	// turn is a semaphore that guards the fields below. Its holder may ask NATS.
	turn     chan struct{}
	limit    int64 // the stream's size limit; 0 means none
	used     int64
	lookedAt time.Time
}

// forget makes the next write look at the stream.
func (r *reserve) forget() {
	r.turn <- struct{}{}
	r.lookedAt = time.Time{}
	<-r.turn
}

// lacking returns how many bytes a stream lacks for the dead letter and the reserve. An empty stream needs no reserve.
func (w *letterWrite) lacking(used, limit int64) int64 {
	if limit <= 0 || used == 0 || w.urgent || w.minAge() == 0 {
		return math.MinInt64
	}
	return used + w.size() + max(limit/reserveDivisor, w.size()) - limit
}

func (w *letterWrite) shortfall(info *wire.StreamInfo) int64 {
	return w.lacking(int64(info.State.Bytes), info.Config.MaxBytes)
}

// claimRoom returns errReserved if the dead letter would take the reserve. Otherwise the caller must call release after
// its write. It blocks.
func (w *letterWrite) claimRoom() (release func(), err error) {
	r, size := &w.ring().reserve, w.size()
	r.turn <- struct{}{}
	defer func() { <-r.turn }()
	if w.minAge() > 0 && time.Since(r.lookedAt) >= lookLife {
		inFlight := r.inFlight.Load()
		info, err := w.info(context.Background(), w.def.Name)
		if err != nil {
			return nil, err
		}
		r.limit, r.used, r.lookedAt = info.Config.MaxBytes, int64(info.State.Bytes)+inFlight, time.Now()
	}
	if w.lacking(r.used, r.limit) > 0 {
		return nil, errReserved
	}
	r.used += size
	r.inFlight.Add(size)
	return func() { r.inFlight.Add(-size) }, nil
}
