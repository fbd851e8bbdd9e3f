package broker

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// The first copy gets no answer, and arrives long after the second one and after the dedup window.
func TestALateFirstCopyOfADelayedJobDoesNotRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(q *config.Queue) { arrivalOrder(q); q.DedupWindow = time.Second })
		r.delayed(time.Second, Publication{Data: []byte("once")})
		var late atomic.Pointer[nats.Msg]
		r.Delays.Enter = func(q config.Queue, m *nats.Msg, done func(wire.PubAck, error)) {
			if late.CompareAndSwap(nil, m) {
				done(wire.PubAck{}, wire.ErrOutcomeUnknown)
				return
			}
			r.enter(q, m, done)
		}
		r.mover()
		r.finish()
		time.Sleep(time.Minute)
		if ack, err := r.enterAndWait(testContext(t), r.q, late.Load()); err != nil || ack.Duplicate {
			t.Fatal(ack, err)
		}
		r.publish(0, "", "next")
		if got := string(r.take(1)[0].Data); got != "next" {
			t.Errorf("the job %q was delivered", got)
		}
	})
}

// copyTrap connects to a server, but keeps the first write that contains the copy of a delayed job from reaching it.
type copyTrap struct {
	server *externalServer
	caught atomic.Pointer[func()] // lets that write reach the server
}

func (c *copyTrap) InProcessConn() (net.Conn, error) {
	conn, err := c.server.InProcessConn()
	return trappedConn{conn, c}, err
}

type trappedConn struct {
	net.Conn
	trap *copyTrap
}

func (c trappedConn) Write(p []byte) (int, error) {
	kept := bytes.Clone(p)
	if bytes.Contains(p, []byte("=delayed:")) && c.trap.caught.CompareAndSwap(nil, new(func() { _, _ = c.Conn.Write(kept) })) {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// The dedup window is long enough for a publish to be resent, but ends before the first write arrives.
func TestACopyIsNotResentWithoutTheLeader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		trap := &copyTrap{server: newExternalServer(t)}
		options := trap.server.options()
		options.InProcess = trap
		r := rigOf(t, connect(t, options), definition(func(q *config.Queue) { arrivalOrder(q); q.DedupWindow = 10 * time.Second }))
		r.delayed(time.Second, Publication{Data: []byte("once")})
		r.mover()
		r.finish()
		time.Sleep(time.Minute)
		_, before := r.streamState()
		(*trap.caught.Load())()
		until(t, "the first write is stored", func() bool {
			_, last := r.streamState() // the leader may delete the message at once
			return last == before+1
		})
		r.publish(0, "", "next")
		if got := string(r.take(1)[0].Data); got != "next" {
			t.Errorf("the job %q was delivered", got)
		}
	})
}

func TestAMoverTellsTheLeaderThatAFullQueueHasRefusedItsCopy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(q *config.Queue) { arrivalOrder(q); q.Limits.MaxMessages = 1 })
		r.delayed(time.Second, Publication{Data: []byte("waits")})
		r.publish(0, "", "fills")
		var first, again atomic.Int64
		ask := r.Delays.Ask
		r.Delays.Ask = func(ctx context.Context, queue string, d leader.Delays) (*leader.Ruling, error) {
			if len(d.Due) > 0 && d.Due[0].Refused {
				again.Add(1)
			} else if len(d.Due) > 0 {
				first.Add(1)
			}
			return ask(ctx, queue, d)
		}
		r.mover()
		until(t, "the mover has tried again", func() bool { return again.Load() >= 3 })
		if first.Load() != 1 {
			t.Errorf("%d requests did not mention a refusal, want 1", first.Load())
		}
	})
}

// The leader slowly frees room, but the queue stays full.
func TestACopyStopsWaitingForRoomAtItsDeadline(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(q *config.Queue) { arrivalOrder(q); q.Limits.MaxMessages = 1 })
		r.publish(0, "a", "fills")
		r.Room = func(_ string, _ leader.Room, done func(*leader.Answer)) {
			time.AfterFunc(3*time.Second, func() { done(&leader.Answer{}) })
		}
		began := time.Now()
		_, err := r.enterAndWait(t.Context(), r.q, &nats.Msg{Subject: "fl.q.orders.p0.a", Header: nats.Header{headers.MsgID: {"=delayed:h"}}})
		if took := time.Since(began).Round(10 * time.Second); !errors.Is(err, wire.ErrUnavailable) || took != delayed.CopyStepTimeout {
			t.Errorf("after %v: %v", took, err)
		}
	})
}
