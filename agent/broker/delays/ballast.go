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
	// ballastToken begins their subjects. Like all subjects with two tokens, they are no jobs.
	ballastToken = "ballast"
	// ballastPiece is the size of one, unless the server takes less.
	ballastPiece = 64 << 10
	// fullFor is how long an agent admits no job after a full store has refused ballast. Until then it would take back the room.
	fullFor = time.Second
)

// ballast is what a gate knows of that.
type ballast struct {
	pieces  map[string]uint64 // by subject, as of the last measurement
	refusal error             // by a full store
	refused time.Time
	giving  atomic.Bool // see GiveRoom
}

func (d *Delays) ballastFilter(queue string) string {
	return d.Names.DelayPrefix(queue) + ballastToken + ".*"
}

// stow stores the ballast that the largest of some writes needs: room for its due version, for its copy, and for some records.
func (g *gate) stow(writes []write) error {
	if g.room.limited() {
		return g.unload()
	}
	var largest int64
	for _, w := range writes {
		largest = max(largest, storedSize(w.msg))
	}
	b, size := &g.ballast, min(ballastPiece, g.Wire.MaxPayload()/2)
	for n := range (2*largest+ballastPiece/2)/size + 1 {
		subject := g.Names.DelayPrefix(g.queue) + ballastToken + "." + strconv.FormatInt(n, 10)
		if b.pieces[subject] > 0 {
			continue
		}
		if time.Since(b.refused) < fullFor {
			return b.refusal
		}
		piece := &nats.Msg{Subject: subject, Data: make([]byte, size)} // a second write takes the place of the first
		_, err := wire.Await(context.Background(), func(done func(wire.PubAck, error)) { g.Wire.Write(piece, done) })
		if err != nil {
			b.noteRefusal(err)
			return fmt.Errorf("%w: %s", refusalOf(err), "the agent cannot reserve space in NATS for moving delayed jobs into their queue")
		}
	}
	return nil
}

// unload deletes the ballast from before an operator has set a limit, since that would count against it.
func (g *gate) unload() error {
	if len(g.ballast.pieces) == 0 {
		return nil
	}
	if err := g.deleteBallast(g.queue); err != nil {
		return refusalOf(err)
	}
	return g.measure()
}

// refusalOf returns the error for a job that was never sent, whatever has become of the ballast.
func refusalOf(err error) error {
	if errors.Is(err, wire.ErrOutcomeUnknown) {
		return wire.ErrUnavailable
	}
	return err
}

func (b *ballast) noteRefusal(err error) {
	if errors.Is(err, wire.ErrStoreFull) {
		b.refusal, b.refused = err, time.Now()
	}
}

// GiveRoom deletes a queue's ballast, because the store is full. It does not block.
func (d *Delays) GiveRoom(queue string) {
	giving := &d.gateOf(queue).ballast.giving
	if !giving.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer time.AfterFunc(fullFor/4, func() { giving.Store(false) })
		_ = d.deleteBallast(queue) // after an error, the next refusal asks again
	}()
}

func (d *Delays) deleteBallast(queue string) error {
	ctx, stream := context.Background(), d.Names.DelayStream(queue)
	for look := (wire.Look{Seq: 1, Filter: d.ballastFilter(queue)}); ; {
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
