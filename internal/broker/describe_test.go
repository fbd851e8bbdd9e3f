package broker

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// A busy server still loads the payload of a read that the agent has given up.
func TestOptionalReadsThatTimeOutUseUpTheBudget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		m := &Message{Queue: r.q.Name, Seq: r.publish(0, "acme", "job").Seq}
		r.TryDescribe(t.Context(), &r.q, &Message{Queue: m.Queue, Seq: m.Seq}) // the client now knows where the stream is
		var reads atomic.Int64
		watcher := r.nats.Connect()
		_, err := watcher.Subscribe("$JS.API.STREAM.MSG.GET.>", func(*nats.Msg) { reads.Add(1) })
		expect.Equal(t, "the error of the subscription", err, nil)
		expect.Equal(t, "the error of the flush", watcher.Flush(), nil)
		time.Sleep(time.Millisecond) // a freeze spares the connections of the same instant
		r.nats.Freeze()
		for range 200 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			r.TryDescribe(ctx, &r.q, m)
			cancel()
		}
		r.nats.Thaw()
		time.Sleep(describeBurst + time.Second)
		if n := reads.Load(); n == 0 || n > 65 { // each is charged the server's max_payload of 1 MiB
			t.Errorf("%d reads reached the server, want 1 to 65", n)
		}
		r.TryDescribe(t.Context(), &r.q, m)
		expect.Equal(t, "the tenant once the budget is back", m.Key, "acme")
	})
}
