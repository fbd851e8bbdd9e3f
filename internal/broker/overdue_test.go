package broker

import (
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// smallStore starts a server whose store takes so many bytes, and an agent beside it.
func smallStore(t *testing.T, limit int64) *rig {
	t.Helper()
	return newExternalServer(t, func(o *server.Options) { o.JetStreamMaxStore = limit }).rig(nil)
}

// A delayed message that falls due while the store is full comes when there is room again, although JetStream tries only once.
func TestADelayedMessageThatFellDueInAFullStore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := smallStore(t, 1<<20)
		handle := r.delayed(3*time.Second, Publication{Level: 0, Key: "a", Weight: 2500, Data: []byte("late"), Headers: map[string]string{"x-a": "1"}})
		ballast, err := r.wire.JS.CreateStream(testContext(t), jetstream.StreamConfig{Name: "BALLAST", Subjects: []string{"ballast"}})
		if err != nil {
			t.Fatal(err)
		}
		full := func() bool {
			_, err := r.wire.JS.Publish(testContext(t), "ballast", make([]byte, 64<<10))
			return err != nil
		}
		until(t, "the store is full", full)
		at, _ := names.ParseHandle(handle)
		if !time.Now().Before(at) {
			t.Fatal("the store was not full in time: nothing is tried")
		}
		time.Sleep(time.Until(at) + time.Second) // until JetStream has tried
		if err := ballast.Purge(testContext(t)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Until(at) + 10*time.Second) // JetStream had another chance, and the message is overdue
		if r.delayedUnder("at.>") != 1 {
			t.Fatal("this server brings it by itself")
		}
		r.mover()
		got := r.take(1)[0]
		if string(got.Data) != "late" || got.Weight != 2500 || got.Headers["x-a"] != "1" || len(got.Headers) != 1 {
			t.Errorf("it came as %+v", got)
		}
		until(t, "nothing is left among the delayed", func() bool { return r.leftDelayed() == 0 })
	})
}

// shiftDelayed moves a delayed job from one state to another. The new message has no schedule, so JetStream leaves it alone.
func (r *rig) shiftDelayed(handle, from, to string) {
	ctx := testContext(r.t)
	old, err := r.wire.Read(ctx, "FL_DELAY_orders", wire.Look{Seq: 1, Filter: "fl.delay.orders." + from + ".*.*." + handle})
	if old == nil {
		r.t.Errorf("the job is not under %s: %v", from, err)
		return
	}
	maps.DeleteFunc(old.Header, func(name string, _ []string) bool { return strings.HasPrefix(name, "Nats-") })
	shifted := &nats.Msg{Subject: strings.Replace(old.Subject, "."+from+".", "."+to+".", 1), Header: old.Header, Data: old.Data}
	if _, err = r.wire.JS.PublishMsg(ctx, shifted); err == nil {
		_, err = r.wire.Delete(ctx, "FL_DELAY_orders", old.Seq)
	}
	if err != nil {
		r.t.Error(err)
	}
}

// JetStream is late, as in a flood or after a restart. It releases two jobs just as the mover takes the overdue ones.
func TestOverdueJobsDoNotOvertakeThoseThatJetStreamReleasesMeanwhile(t *testing.T) {
	for name, x := range map[string]struct{ reading, first int }{
		"before the search for overdue jobs": {reading: 1, first: 0},
		"before a batch is read":             {reading: 3, first: 1},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			r := newRig(t, arrivalOrder)
			var handles []string
			for _, data := range "abcde" {
				handles = append(handles, r.delayed(time.Second, Publication{Data: []byte{byte(data)}}))
			}
			r.awaitDue(len(handles))
			for _, handle := range handles {
				r.shiftDelayed(handle, "due", "at")
			}
			time.Sleep(11 * time.Second)
			ask, readings := r.Delays.Ask, 0
			r.Delays.Ask = func(ctx context.Context, queue string, d leader.Delays) (*leader.Ruling, error) {
				if d.Reading {
					if readings++; readings == x.reading {
						r.shiftDelayed(handles[x.first], "at", "due")
						r.shiftDelayed(handles[x.first+1], "at", "due")
					}
				}
				return ask(ctx, queue, d)
			}
			r.mover()
			var got string
			for _, m := range r.take(len(handles)) {
				got += string(m.Data)
			}
			if got != "abcde" {
				t.Errorf("the jobs entered in the order %s", got)
			}
			until(t, "nothing is left among the delayed", func() bool { return r.leftDelayed() == 0 })
		})
	}
}
