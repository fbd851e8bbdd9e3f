package broker

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/base/names"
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
