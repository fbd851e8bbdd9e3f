package broker

import (
	"errors"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// Delays survive a restart of the server, also those that ran out while it was away, and those that were due and not moved.
func TestDelaysSurviveAServerRestart(t *testing.T) {
	for _, storage := range []string{"none", "s2"} {
		bubble.Run(t, storage, func(t *testing.T) {
			s := newExternalServer(t)
			r := s.rig(func(q *config.Queue) { arrivalOrder(q); q.Storage.Compression = storage })
			r.delayed(100*time.Millisecond, Publication{Level: 0, Data: []byte("due")})
			r.awaitDue(1)
			// Far enough apart for the server to be stopped before the first, and to be back well before the others.
			const second, third = 2500 * time.Millisecond, 6 * time.Second
			away := time.Now().Add(second)
			later := time.Now().Add(third)
			r.delayed(second, Publication{Level: 0, Data: []byte("away")})
			r.delayed(third, Publication{Level: 0, Data: []byte("later")})
			cancelled := r.delayed(third, Publication{Level: 0, Data: []byte("cancelled")})
			r.mover()
			if got := payloads(r.take(1)); got != "due " {
				t.Errorf("got %s", got)
			}
			until(t, "the original of the first is gone", func() bool { return r.leftDelayed() == 3 })
			s.stop()
			time.Sleep(time.Until(away) + 100*time.Millisecond) // that is what is tested: it runs out meanwhile
			s.start()
			r.reconnected()
			r.cancelDelayed(cancelled)
			until(t, "both have come", func() bool { return r.stored() == 3 })
			if early := time.Until(later); early > 0 {
				t.Errorf("the last one came %v early", early)
			} else if early < -5*time.Second {
				t.Errorf("the last one came %v late", -early)
			}
			until(t, "nothing is left", func() bool { return r.leftDelayed() == 0 })
			if n := r.stored(); n != 3 {
				t.Errorf("%d are stored", n)
			}
		})
	}
}

// The original of a job that has entered is removed after a restart of the server too, and is not copied again.
func TestAnOriginalIsRemovedWhenTheServerIsBack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newExternalServer(t)
		r := s.rig(arrivalOrder)
		r.delayed(100*time.Millisecond, Publication{Level: 0, Data: []byte("due")})
		r.awaitDue(1)
		r.halfMove("due.>")
		r.finish()
		r.awaitFinished()
		s.stop()
		s.start()
		r.reconnected()
		r.mover()
		until(t, "the original is gone", func() bool { return r.leftDelayed() == 0 })
		r.delayed(100*time.Millisecond, Publication{Level: 0, Data: []byte("behind")})
		if got := payloads(r.take(1)); got != "behind " {
			t.Errorf("got %s", got)
		}
	})
}

// A stream that was deleted underneath is told of, and nothing is stored that could not be found again.
func TestDelaysWithoutTheirStream(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		if err := r.wire.JS.DeleteStream(testContext(t), "FL_DELAY_orders"); err != nil {
			t.Fatal(err)
		}
		r.mover()
		_, err := r.Publish(testContext(t), r.q, Publication{Level: 0, At: time.Now().Add(time.Hour)})
		wantError(t, "publish", err, delays.ErrNoStream)
		_, err = r.Delays.List(testContext(t), r.q, 10)
		wantError(t, "list", err, wire.ErrStreamMissing)
		_, err = r.CancelDelayed(testContext(t), r.q, names.NewHandle(time.Now().Add(time.Hour)))
		wantError(t, "cancel", err, wire.ErrStreamMissing)
		if counts, err := r.Delays.Counts(testContext(t), r.q); err != nil || len(counts) != 3 {
			t.Errorf("%v, %v", counts, err)
		}
		// A message of before is finished all the same.
		r.publishRaw("p0.a", "x", headers.Delayed, names.NewHandle(time.Now()))
		r.finish()
		r.define(r.q)
		r.delayed(100*time.Millisecond, Publication{Level: 0, Key: "a", Data: []byte("again")})
		if got := payloads(r.take(1)); got != "again " {
			t.Errorf("got %s", got)
		}
	})
}

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}
