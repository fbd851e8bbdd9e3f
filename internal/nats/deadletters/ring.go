package deadletters

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/shares"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// A ring drops one part in dropDivisor more than it must, because a purge is costly.
	dropDivisor = 64
	// maxDrops limits how often one write drops dead letters of a full stream. The leader repeats a failed write.
	maxDrops = 4
	// youngLife is how long a ring remembers that its oldest dead letter is too young. During a storm, every failed job
	// would otherwise read that letter again.
	youngLife = 250 * time.Millisecond
)

// ring holds what the writes of one queue's dead letters share.
type ring struct {
	reserve reserve
	// turn is a semaphore, which lets one write make room at a time. The others then find that room, and drop nothing.
	// It guards the fields below.
	turn    chan struct{}
	young   map[string]bool // the subject filters whose oldest dead letter may not be dropped
	youngAt time.Time       // when young was emptied
}

func (w *letterWrite) ring() *ring {
	r, ok := w.rings.Load(w.def.Name)
	if !ok {
		r, _ = w.rings.LoadOrStore(w.def.Name, &ring{turn: make(chan struct{}, 1), reserve: reserve{turn: make(chan struct{}, 1)}})
	}
	return r.(*ring)
}

func (r *ring) lock() (unlock func()) {
	r.turn <- struct{}{}
	return func() { <-r.turn }
}

// minAge returns how long the queue's ring protects a failed job. It is 0 without a ring.
func (w *letterWrite) minAge() time.Duration {
	if age, isRing := w.def.DeadLetters.RingAge(); isRing {
		return age
	}
	return 0
}

func (w *letterWrite) mayDrop(reason string, failedAt time.Time) bool {
	return mayDrop(w.def, reason, failedAt)
}

// mayDrop reports whether the queue's ring may drop a job that was given up for the given reason. An evicted job has not
// failed, and publishers wait for it to leave.
func mayDrop(def *config.Queue, reason string, failedAt time.Time) bool {
	age, _ := def.DeadLetters.RingAge()
	return age == 0 || reason == journal.Evicted || !failedAt.IsZero() && time.Since(failedAt) >= age
}

// dropOwn drops the oldest dead letters of a tenant that is at its share. It returns errAtShare if they are too young.
func (w *letterWrite) dropOwn(meter *shares.Meter) error {
	defer w.ring().lock()()
	if permit, ok := meter.Admit(w.token, w.size(), storage.AtShare); ok {
		permit.Done()
		return nil
	}
	count := meter.Count(w.token)
	if count == 0 { // a recount has just found the tenant below its share
		meter.Expire(w.token)
		return nil
	}
	key, _ := names.DecodeKey(w.token)
	// A tenant is spared once it is small, so it must not lose all of its excess at once.
	tried, err := w.dropOldest(&key, w.tenantFilter(w.def.Name, w.token), min(meter.Excess(w.token), count/8+1)+count/dropDivisor)
	if !tried && err == nil {
		return errAtShare
	}
	meter.Expire(w.token)
	return err
}

// storeInFullRing drops the stream's oldest dead letters until the new one fits, and stores it. It blocks.
func (w *letterWrite) storeInFullRing() error {
	defer w.ring().lock()()
	for drops := 0; ; drops++ {
		refusal := w.storeAndWait()
		if !errors.Is(refusal, wire.ErrQueueFull) || drops == maxDrops || w.ring().isYoung("") {
			return refusal
		}
		info, err := w.info(context.Background(), w.def.Name)
		if err != nil {
			return err
		}
		if limit := info.Config.MaxBytes; limit > 0 && w.size() >= limit { // it would not even fit into an empty stream
			return refusal
		}
		count := int64(info.State.Messages)
		missing := max(w.size(), w.shortfall(info))
		needed := missing*count/max(int64(info.State.Bytes), 1) + 1
		if tried, err := w.dropOldest(nil, "", needed+count/dropDivisor); err != nil {
			return err
		} else if !tried {
			return refusal
		}
		w.ring().reserve.forget()
	}
}

// storeAndWait stores the dead letter if it fits beside the reserve.
func (w *letterWrite) storeAndWait() error {
	release, err := w.claimRoom()
	if err != nil {
		return err
	}
	defer release()
	result := make(chan error, 1)
	w.storeOnce(w.def.Name, w.job, w.letter, func(err error) { result <- err })
	return <-result
}

// isYoung reports whether dropOldest has just found nothing to drop for the filter. The caller must have the turn.
func (r *ring) isYoung(filter string) bool {
	if time.Since(r.youngAt) >= youngLife {
		r.young, r.youngAt = map[string]bool{}, time.Now()
	}
	return r.young[filter]
}

// dropOldest drops and counts up to n of the oldest dead letters of a tenant, or of all if key is nil. filter must select
// the same ones. It stops at the first that is too young, and tried is false if that is the oldest. The caller must have
// the ring's turn.
func (w *letterWrite) dropOldest(key *string, filter string, n int64) (tried bool, err error) {
	ctx, r := context.Background(), w.ring()
	if r.isYoung(filter) {
		return false, nil
	}
	var last uint64
	// Without a scan, the walk reads one message. That is enough whenever the ring is too young.
	for _, most := range []int64{1, n} {
		left := most
		err = w.walk(ctx, w.def.Name, key, 1, int(min(most-1, maxScanSize)), w.parseFirstLine, func(d *Letter) bool {
			if !w.mayDrop(d.Reason, d.FailedAt) {
				return false
			}
			last, left = d.Position, left-1
			return left > 0
		})
		if err != nil || last == 0 {
			r.young[filter] = err == nil
			return false, err
		}
	}
	dropped, err := w.Wire.Purge(ctx, w.Names.DeadStream(w.def.Name), last+1, filter)
	w.Counters.DeadTrimmed.AddN(w.def.Name, "", dropped)
	return true, err
}

// DropForRoom drops the dead letter of the tenant's job seq from a ring, if there is one, and counts it. stays is true if
// the dead letter is too young for that.
func (l *Letters) DropForRoom(ctx context.Context, def config.Queue, key string, seq uint64) (stays bool, err error) {
	token, err := names.EncodeKey(key)
	if err != nil {
		return false, err
	}
	d, err := l.findFirst(ctx, def.Name, wire.Look{Seq: 1, Filter: l.Names.DeadPrefix(def.Name) + "*." + token + "." + strconv.FormatUint(seq, 10)})
	if d == nil || !mayDrop(&def, d.Reason, d.FailedAt) {
		return d != nil, err
	}
	removed, err := l.Wire.Delete(ctx, l.Names.DeadStream(def.Name), d.Position)
	if removed {
		l.Counters.DeadTrimmed.Add(def.Name, "")
	}
	return false, err
}
