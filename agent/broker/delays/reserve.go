package delays

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// A job enters its queue by being copied, so a store that is full of delayed jobs could never drain. Ballast keeps the room for that:
// empty messages in the stream of delayed jobs, without which no job is admitted, and which the leader's agent deletes when the store
// is full. A stream with a limit of its own needs none.
const (
	// reserveToken begins their subjects. Like all subjects with two tokens, they are no jobs.
	reserveToken = "ballast"
	// reservePieceSize is the size of one, unless the server takes less.
	reservePieceSize = 64 << 10
	// storeFullBackoff is how long an agent admits no job after a full store has refused ballast. Until then it would take back the room.
	storeFullBackoff = time.Second
)

// reserve is what a gate knows of that.
type reserve struct {
	pieces    map[string]uint64 // by subject, as of the last measurement
	refusal   error             // by a full store
	refusedAt time.Time
	releasing atomic.Bool // see GiveRoom
}

func (d *Delays) reserveFilter(queue string) string {
	return d.Names.DelayPrefix(queue) + reserveToken + ".*"
}

// ensureReserve stores the ballast that the largest of some writes needs: room for its due version, for its copy, and for some records.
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
		piece := &nats.Msg{Subject: subject, Data: make([]byte, size)} // a second write takes the place of the first
		_, err := wire.Await(context.Background(), func(done func(wire.PubAck, error)) { g.Wire.Write(piece, done) })
		if err != nil {
			b.recordRefusal(err)
			return fmt.Errorf("%w: %s", notSentError(err), "the agent cannot reserve space in NATS for moving delayed jobs into their queue")
		}
	}
	return nil
}

// dropReserve deletes the ballast from before an operator has set a limit, since that would count against it.
func (g *gate) dropReserve() error {
	if len(g.reserve.pieces) == 0 {
		return nil
	}
	if err := g.deleteReserve(g.queue); err != nil {
		return notSentError(err)
	}
	return g.measure()
}

// notSentError returns the error for a job that was never sent, whatever has become of the ballast.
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

// GiveRoom deletes a queue's ballast, because the store is full. It does not block.
func (d *Delays) GiveRoom(queue string) {
	releasing := &d.gateOf(queue).reserve.releasing
	if !releasing.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer time.AfterFunc(storeFullBackoff/4, func() { releasing.Store(false) })
		_ = d.deleteReserve(queue) // after an error, the next refusal asks again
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
