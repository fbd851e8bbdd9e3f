package deadletters

import (
	"context"
	"errors"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/internal/shares"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/storage"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

const (
	// A ring drops one part in dropDivisor more than it must, because a purge is costly.
	dropDivisor = 64
	// maxDrops limits how often one write drops dead letters of a full stream. The leader repeats a failed write.
	maxDrops = 4
	// recordOverhead is what JetStream counts for a message besides its subject, headers and payload.
	recordOverhead = 34
)

var errAtShare = &wire.FullError{Reason: wire.FullShare}

// letterWrite stores one dead letter within its tenant's share and its stream's size. In a ring, it makes the room.
type letterWrite struct {
	*Letters
	def     *config.Queue
	token   string // the tenant's encoded key
	job     *queue.Message
	letter  *nats.Msg
	evicted bool
}

func (w *letterWrite) size() int64  { return int64(w.letter.Size()) + recordOverhead }
func (w *letterWrite) isRing() bool { return w.def.DeadLetters.Overflow == config.OverflowRing }

// start calls done once with the result. It does not block.
func (w *letterWrite) start(done func(error)) {
	if !w.def.FairShare.Storage || w.Meter == nil {
		w.store(shares.Permit{}, done)
		return
	}
	if permit, ok := w.Meter(w.def.Name).Try(w.token, w.size(), storage.AtShare); ok {
		w.store(permit, done)
		return
	}
	go func() {
		if permit, err := w.admit(); err != nil {
			done(err)
		} else {
			w.store(permit, done)
		}
	}()
}

// admit applies the tenant's share. It blocks.
func (w *letterWrite) admit() (shares.Permit, error) {
	meter := w.Meter(w.def.Name)
	permit, ok := meter.Admit(w.token, w.size(), storage.AtShare)
	if ok {
		return permit, nil
	}
	if w.isRing() {
		return permit, w.dropOwn(meter)
	}
	perKey := w.def.DeadLetters.MaxPerKey
	replacesOldest := perKey > 0 && meter.Count(w.token) >= perKey
	if replacesOldest || w.evicted { // publishers of all tenants wait for an eviction
		meter.Note(w.token, w.size())
		return permit, nil
	}
	return permit, errAtShare
}

// lockRing lets one of a queue's writes make room at a time. The others then find that room, and drop nothing.
func (w *letterWrite) lockRing() (unlock func()) {
	value, _ := w.rings.LoadOrStore(w.def.Name, make(chan struct{}, 1))
	turn := value.(chan struct{})
	turn <- struct{}{}
	return func() { <-turn }
}

// dropOwn drops the oldest dead letters of a tenant that is at its share.
func (w *letterWrite) dropOwn(meter *shares.Meter) error {
	defer w.lockRing()()
	if permit, ok := meter.Admit(w.token, w.size(), storage.AtShare); ok {
		permit.Done()
		return nil
	}
	defer meter.Expire(w.token)
	count := meter.Count(w.token)
	if count == 0 { // a recount has just found the tenant below its share
		return nil
	}
	// A tenant is spared once it is small, so it must not lose all of its excess at once.
	return w.keepNewest(w.tenantFilter(w.def.Name, w.token), count-min(meter.Excess(w.token), count/8+1)-count/dropDivisor)
}

func (w *letterWrite) store(permit shares.Permit, done func(error)) {
	w.storeOnce(w.def.Name, w.job, w.letter, func(err error) {
		permit.Done()
		if w.isRing() && errors.Is(err, wire.ErrQueueFull) {
			go func() { done(w.storeInFullRing()) }()
			return
		}
		done(err)
	})
}

// storeInFullRing drops the stream's oldest dead letters until the new one fits. It blocks.
func (w *letterWrite) storeInFullRing() error {
	defer w.lockRing()()
	for drops := 0; ; drops++ {
		result := make(chan error, 1)
		w.storeOnce(w.def.Name, w.job, w.letter, func(err error) { result <- err })
		refusal := <-result
		if !errors.Is(refusal, wire.ErrQueueFull) || drops == maxDrops {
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
		needed := w.size()*count/max(int64(info.State.Bytes), 1) + 1
		if err := w.keepNewest("", count-needed-count/dropDivisor); err != nil {
			return err
		}
	}
}

// keepNewest drops the dead letters that match the filter, except for the given number, and counts them.
func (w *letterWrite) keepNewest(filter string, keep int64) (err error) {
	var dropped uint64
	if stream := w.Names.DeadStream(w.def.Name); keep > 0 {
		dropped, err = w.Wire.KeepNewest(context.Background(), stream, filter, keep)
	} else {
		dropped, err = w.Wire.Purge(context.Background(), stream, 0, filter)
	}
	w.Counters.DeadTrimmed.AddN(w.def.Name, "", dropped)
	return err
}

// DropForRoom drops the dead letter of the tenant's job seq from a ring, if there is one, and counts it.
func (l *Letters) DropForRoom(ctx context.Context, queue, key string, seq uint64) error {
	token, err := names.EncodeKey(key)
	if err != nil {
		return err
	}
	d, err := l.findFirst(ctx, queue, wire.Look{Seq: 1, Filter: l.Names.DeadPrefix(queue) + "*." + token + "." + strconv.FormatUint(seq, 10)})
	if d == nil {
		return err
	}
	removed, err := l.Wire.Delete(ctx, l.Names.DeadStream(queue), d.Position)
	if removed {
		l.Counters.DeadTrimmed.Add(queue, "")
	}
	return err
}
