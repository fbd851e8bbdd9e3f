package broker

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// editStream changes a stream as an operator would.
func (r *rig) editStream(stream string, change func(*jetstream.StreamConfig)) {
	r.t.Helper()
	c := r.info(stream).Config
	change(&c)
	if _, err := r.wire.JS.UpdateStream(testContext(r.t), c); err != nil {
		r.t.Fatal(err)
	}
}

func TestEveryAcceptedDelayedMessageComesUnderALimit(t *testing.T) {
	for name, limit := range map[string]func(*jetstream.StreamConfig){
		"max_bytes": func(c *jetstream.StreamConfig) { c.MaxBytes = 128 << 10 },
		"max_msgs":  func(c *jetstream.StreamConfig) { c.MaxMsgs = 60 },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			r := newRig(t, nil)
			agents := []*rig{r, r.another(), r.another()}
			r.delayed(time.Hour, Publication{}) // the oldest is the first that JetStream would drop
			r.editStream("FL_DELAY_orders", limit)
			var accepted atomic.Int64
			var answered sync.WaitGroup
			now := time.Now()
			for i := range 200 {
				answered.Add(1)
				p := Publication{Data: make([]byte, 500*(i%5)), At: now.Add(time.Second)}
				agents[i%len(agents)].publishAt(now, new(r.q), p, func(_ Receipt, err error) {
					defer answered.Done()
					if err == nil {
						accepted.Add(1)
					} else if !errors.Is(err, wire.ErrQueueFull) {
						t.Error(err)
					}
				})
			}
			answered.Wait()
			n := int(accepted.Load())
			if n < 50 || n > 110 {
				t.Fatalf("%d of 200 were accepted", n)
			}
			r.awaitDue(n)
			r.mover()
			until(t, "all are in the queue", func() bool { return r.stored() == uint64(n) && r.leftDelayed() == 1 })
			r.delayed(time.Hour, Publication{Data: make([]byte, 2000)})
		})
	}
}

func TestADelayBeyondMaxAgeIsRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.editStream("FL_DELAY_orders", func(c *jetstream.StreamConfig) { c.MaxAge = time.Hour })
		r.delayed(time.Minute, Publication{})
		if _, err := r.Publish(testContext(t), r.q, Publication{At: time.Now().Add(2 * time.Hour)}); !errors.Is(err, wire.ErrQueueFull) {
			t.Errorf("got %v", err)
		}
	})
}

func TestAuditTakesBackWhatDropsData(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		streams := []string{"FL_Q_orders", "FL_J_orders"}
		for _, name := range streams {
			r.editStream(name, func(c *jetstream.StreamConfig) {
				c.MaxAge, c.Discard, c.MaxMsgsPerSubject, c.MaxBytes = time.Hour, jetstream.DiscardOld, 10, 64<<20
			})
		}
		r.Streams.Fixed = true
		if problems := r.Streams.Audit(testContext(t), r.q); len(problems) != len(streams) {
			t.Errorf("an agent that may not repair reports %q", problems)
		}
		r.Streams.Fixed = false
		if problems := r.Streams.Audit(testContext(t), r.q); len(problems) > 0 {
			t.Error(problems)
		}
		for _, name := range streams {
			if c := r.info(name).Config; c.MaxAge != 0 || c.Discard != jetstream.DiscardNew || c.MaxMsgsPerSubject > 0 || c.MaxBytes != 64<<20 {
				t.Errorf("%+v", c)
			}
		}
	})
}

// A server before 2.12 makes the delay stream without schedules.
func TestAStreamWithoutSchedulesRefusesDelays(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		c := r.info("FL_DELAY_orders").Config
		c.AllowMsgSchedules = false
		if err := r.wire.JS.DeleteStream(testContext(t), c.Name); err != nil {
			t.Fatal(err)
		}
		if _, err := r.wire.JS.CreateStream(testContext(t), c); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Publish(testContext(t), r.q, Publication{At: time.Now().Add(time.Hour)}); !errors.Is(err, delays.ErrUnsupported) {
			t.Errorf("got %v", err)
		}
	})
}
