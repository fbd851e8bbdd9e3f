package backup

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/member/backuphold"
)

// hold is this backup's request that the leaders remove nothing; see package backuphold.
type hold struct {
	began time.Time
	stop  context.CancelFunc
	ended chan struct{}
	err   error // of the latest write that was to renew it; read it only after release
}

// requestHold writes the record of a hold, and renews it until release is called or ctx ends. The backup goes on if that fails, because
// a round can be exact without a hold.
func (in *Installation) requestHold(ctx context.Context) *hold {
	in.report("asking the agents to keep finished jobs for a moment")
	subject := "$KV." + in.names.Bucket() + "." + backuphold.Prefix + rand.Text()
	write := func(h nats.Header) error {
		h.Set(headers.TTL, backuphold.Life.String())
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), wire.AnswerWait)
		defer cancel()
		_, err := wire.Await(ctx, func(done func(wire.PubAck, error)) { in.wire.Write(&nats.Msg{Subject: subject, Header: h}, done) })
		return err
	}
	h := &hold{began: time.Now(), ended: make(chan struct{}), err: write(nats.Header{})}
	renewing, stop := context.WithCancel(ctx)
	h.stop = stop
	go func() {
		defer close(h.ended)
		for sleep(renewing, backuphold.Life/4) == nil {
			h.err = write(nats.Header{})
		}
		if h.err == nil {
			_ = write(nats.Header{"KV-Operation": {"DEL"}}) // otherwise it expires
		}
	}()
	return h
}

// release ends a hold, which may be nil.
func (h *hold) release() {
	if h != nil {
		h.stop()
		<-h.ended
	}
}
