package delays

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// A delayed job enters its queue by being copied, so a store that is full of delayed jobs could never drain. The
// reserve keeps space free for the copies. It consists of zero-filled messages in the delay stream, called ballast in
// their subjects. No job is admitted unless the reserve exists, and the leader's agent deletes the reserve when the
// store is full. A delay stream with its own limit needs no reserve.
const (
	// reserveToken is the first subject token of the reserve's messages. Their subjects have two tokens, so they are
	// never taken for jobs.
	reserveToken = "ballast"
	// reservePieceSize is the size of one message of the reserve, unless the server's max_payload is too small for
	// that.
	reservePieceSize = 64 << 10
	// storeFullBackoff is how long an agent admits no job after a full store has refused the reserve. Retrying sooner
	// would take back the freed space.
	storeFullBackoff = time.Second
)

// reserve tracks the placeholder messages that keep space free in the store, so that due jobs can still be copied into
// their queue when the store is full.
type reserve struct {
	pieces    map[string]uint64 // message counts by subject, as of the last measurement
	refusal   error             // the error of the last write that a full store refused
	refusedAt time.Time
	releasing atomic.Bool // true while GiveRoom is deleting the reserve, and shortly after
}

func (d *Delays) reserveFilter(queue string) string {
	return d.Names.DelayPrefix(queue) + reserveToken + ".*"
}

// ensureReserve reserves enough space in JetStream's store to move the largest of the given jobs into its queue later.
// It does so by storing placeholder messages. A move needs space for the message that marks the job as due, for the
// job's copy in the queue, and for some journal records.
//
// A delay stream with its own limit needs no reserve, so in that case ensureReserve deletes the placeholders instead.
func (g *gate) ensureReserve(writes []pendingWrite) error {
	if g.capacity.hasLimits() {
		return g.dropReserve()
	}
	var largest int64
	for _, w := range writes {
		largest = max(largest, delayedSize(w.msg))
	}
	b, size := &g.reserve, min(reservePieceSize, g.Wire.MaxPayload()/2)
	for n := range (2*largest+reservePieceSize/2)/size + 1 {
		subject := g.Names.DelayPrefix(g.queue) + reserveToken + "." + strconv.FormatInt(n, 10)
		if b.pieces[subject] > 0 {
			continue
		}
		if time.Since(b.refusedAt) < storeFullBackoff {
			return b.refusal
		}
		piece := &nats.Msg{Subject: subject, Data: make([]byte, size)} // a second write replaces the first
		_, err := wire.Await(context.Background(), func(done func(wire.PubAck, error)) { g.Wire.Write(piece, done) })
		if err != nil {
			b.recordRefusal(err)
			return fmt.Errorf("%w: %s", notSentError(err), "the agent cannot reserve space in NATS for moving delayed jobs into their queue")
		}
	}
	return nil
}

// dropReserve deletes the placeholder messages that reserve space for moving due jobs. It is called once an operator
// has set a limit on the delay stream, because the placeholders would count against that limit.
func (g *gate) dropReserve() error {
	if len(g.reserve.pieces) == 0 {
		return nil
	}
	if err := g.deleteReserve(g.queue); err != nil {
		return notSentError(err)
	}
	return g.measure()
}

// notSentError converts an error from storing or deleting the placeholders that reserve space into the error to report
// for the job that waited for them. An unknown outcome becomes wire.ErrUnavailable, because the job itself was never
// sent.
func notSentError(err error) error {
	if errors.Is(err, wire.ErrOutcomeUnknown) {
		return wire.ErrUnavailable
	}
	return err
}

func (b *reserve) recordRefusal(err error) {
	if errors.Is(err, wire.ErrStoreFull) {
		b.refusal, b.refusedAt = err, time.Now()
	}
}

// GiveRoom frees space in a full store by deleting the placeholder messages that reserve space in the queue's delay
// stream. Due jobs can then be copied into the queue. It does not block.
func (d *Delays) GiveRoom(queue string) {
	releasing := &d.gateOf(queue).reserve.releasing
	if !releasing.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer time.AfterFunc(storeFullBackoff/4, func() { releasing.Store(false) })
		_ = d.deleteReserve(queue) // after an error, the next refused write calls GiveRoom again
	}()
}

func (d *Delays) deleteReserve(queue string) error {
	ctx, stream := context.Background(), d.Names.DelayStream(queue)
	for look := (wire.Look{Seq: 1, Filter: d.reserveFilter(queue)}); ; {
		piece, err := d.Wire.Read(ctx, stream, look)
		if piece == nil {
			return err
		}
		if _, err := d.Wire.Delete(ctx, stream, piece.Seq); err != nil {
			return err
		}
		look.Seq = piece.Seq + 1
	}
}
