package backup

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/backuphold"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// hold represents a running backup's request to the queues' leaders to postpone deleting messages, so that the backup
// can copy them. See package backuphold.
type hold struct {
	began time.Time
	stop  context.CancelFunc
	ended chan struct{}
	err   error // the result of the latest renewal; read it only after release
}

// requestHold asks the queues' leaders to postpone deleting messages, by writing a record to the coordination bucket.
// It renews the record until hold.release is called or ctx ends. A failed write does not stop the backup, because the
// backup might still copy every message without the leaders' help.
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
			_ = write(nats.Header{"KV-Operation": {"DEL"}}) // if this fails, the record expires
		}
	}()
	return h
}

// release ends the hold, and waits for its renewal goroutine to exit. It does nothing if h is nil.
func (h *hold) release() {
	if h != nil {
		h.stop()
		<-h.ended
	}
}
