package deadletters

import (
	"errors"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/shares"
	"github.com/fairlead/fairlead/internal/nats/wire"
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
	urgent  bool // see Letters.Store
}

func (w *letterWrite) size() int64  { return int64(w.letter.Size()) + wire.StoredOverhead }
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
	meter, limit := w.Meter(w.def.Name), storage.AtShare
	if w.urgent {
		limit = storage.Exhausted
	}
	permit, ok := meter.Admit(w.token, w.size(), limit)
	if ok {
		return permit, nil
	}
	perKey := w.def.DeadLetters.MaxPerKey
	replacesOldest := perKey > 0 && meter.Count(w.token) >= perKey
	if w.isRing() {
		if err := w.dropOwn(meter); !replacesOldest || !errors.Is(err, errAtShare) {
			return permit, err
		}
	}
	if replacesOldest || w.evicted { // publishers of all tenants wait for an eviction
		meter.Note(w.token, w.size())
		return permit, nil
	}
	return permit, errAtShare
}

func (w *letterWrite) store(permit shares.Permit, done func(error)) {
	if w.isRing() {
		go func() {
			err := w.storeAndWait()
			permit.Done() // before the ring's turn, whose holder may wait for the tenant's permits
			if errors.Is(err, wire.ErrQueueFull) {
				err = w.storeInFullRing()
			}
			done(err)
		}()
		return
	}
	w.storeOnce(w.def.Name, w.job, w.letter, func(err error) {
		permit.Done()
		done(err)
	})
}
