package delays

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// contentionTimeout is how long a conditional write competes with other agents before its publisher is told to
	// retry.
	contentionTimeout = 5 * time.Second
	// contentionPause is the longest random pause after a conditional write has lost a race.
	contentionPause = 10 * time.Millisecond
	// maxStampedBytes is the most bytes of headers that JetStream stores with a message.
	maxStampedBytes = 1<<16 - 1
)

// pendingWrite is a message that waits to be admitted to the delay stream.
type pendingWrite struct {
	msg         *nats.Msg
	at          time.Time
	dedupWindow time.Duration // how long the stream remembers message ids
	done        func(wire.PubAck, error)

	token       string           // the tenant's encoded key
	tenantLimit int64            // the most delayed jobs that the tenant may have; 0 is unlimited
	share       storage.Pressure // see [storage.PublishLimit]
}

// gate enforces the limits of one delay stream, and admits writes in order. JetStream cannot enforce these limits
// safely. A stream with schedules must use "discard: old", so at a limit it would drop jobs that it had already
// accepted.
//
// The gate reads the stream's limits and usage once for all waiting writes. If the stream is far from its limits, the
// gate sends the writes together. Near a limit, it makes each write conditional on the stream's last sequence, so that
// two agents never take the same free space.
type gate struct {
	*Delays
	queue, stream string
	capacity      capacity  // owned by run
	reserve       reserve   // owned by run
	serverNow     time.Time // the server's clock at the last measurement; owned by run

	mu      sync.Mutex
	waiting []pendingWrite
	running bool
}

func (d *Delays) gateOf(queue string) *gate {
	found, ok := d.gates.Load(queue)
	if !ok {
		found, _ = d.gates.LoadOrStore(queue, &gate{Delays: d, queue: queue, stream: d.Names.DelayStream(queue)})
	}
	return found.(*gate)
}

// admit queues a write to the delay stream, and starts the gate's goroutine if necessary. It does not block. w.done
// receives the result, which is an error if the message does not fit.
func (g *gate) admit(w pendingWrite) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting = append(g.waiting, w)
	if !g.running {
		g.running = true
		go g.run()
	}
}

// run processes the queued writes in rounds, and exits when none are left.
func (g *gate) run() {
	for {
		g.mu.Lock()
		writes := g.waiting
		g.waiting, g.running = nil, len(writes) > 0
		g.mu.Unlock()
		if len(writes) == 0 {
			return
		}
		for len(writes) > 0 {
			var admitted []pendingWrite
			admitted, writes = g.enforceShares(writes)
			for len(admitted) > 0 {
				admitted = g.admitRound(admitted)
			}
		}
	}
}

// admitRound measures the delay stream's usage, and then sends or refuses at least one of the given writes. It returns
// the remaining writes, which need a new measurement.
func (g *gate) admitRound(writes []pendingWrite) []pendingWrite {
	err := g.measure()
	if err == nil {
		if writes = g.enforceTenantLimits(writes); len(writes) == 0 {
			return nil
		}
		err = g.ensureReserve(writes)
	}
	if err != nil {
		for _, w := range writes {
			w.done(wire.PubAck{}, err)
		}
		return nil
	}
	if n := g.storeUnfenced(writes); n > 0 {
		return writes[n:]
	}
	for i, w := range writes {
		ack, err := g.storeFenced(w)
		w.done(ack, err)
		if err != nil && !errors.Is(err, wire.ErrQueueFull) {
			return writes[i+1:]
		}
	}
	return nil
}

// measure fetches the delay stream's limits, usage and reserved space from JetStream, and stores them in the gate.
func (g *gate) measure() error {
	ctx, filter := context.Background(), g.reserveFilter(g.queue)
	info, err := g.Wire.SubjectsWithin(ctx, wire.AnswerWait, g.stream, filter)
	if errors.Is(err, context.DeadlineExceeded) { // the cluster's server that had the request may have died
		info, err = g.Wire.SubjectsWithin(ctx, wire.AnswerWait, g.stream, filter)
	}
	if errors.Is(err, wire.ErrStreamMissing) || errors.Is(err, nats.ErrNoResponders) {
		return wire.ErrNobody
	}
	if err != nil {
		return err
	}
	if !info.Config.AllowSchedules { // an old server ignores the setting and the schedule header
		return ErrUnsupported
	}
	g.reserve.pieces, g.serverNow = info.State.Subjects, info.Now
	g.capacity = capacity{
		bytes:    quota{limit: info.Config.MaxBytes, used: int64(info.State.Bytes)},
		messages: quota{limit: info.Config.MaxMessages, used: int64(info.State.Messages)},
		maxAge:   info.Config.MaxAge,
		largest:  min(info.Config.MaxBytes/largestDivisor, g.Wire.NC.MaxPayload()+recordOverhead),
		lastSeq:  info.State.LastSeq,
	}
	return nil
}

// storeUnfenced sends writes from the front of the list for as long as the stream stays far from its limits. Such
// writes need not be conditional on the stream's last sequence, so it sends them concurrently. It returns how many it
// sent.
func (g *gate) storeUnfenced(writes []pendingWrite) (n int) {
	var stored sync.WaitGroup
	var bytes int64
	for _, w := range writes {
		g.stamp(w.msg)
		size := delayedSize(w.msg)
		bytes += size
		if !g.capacity.bytes.fitsUnfenced(bytes) || !g.capacity.messages.fitsUnfenced(int64(n+1)) || g.capacity.checkFits(size, time.Until(w.at)) != nil {
			break
		}
		n++
		stored.Add(1)
		g.Wire.Store(w.msg, w.dedupWindow, func(ack wire.PubAck, err error) {
			w.done(ack, err)
			stored.Done()
		})
	}
	if g.capacity.hasLimits() || writes[0].tenantLimit > 0 {
		stored.Wait() // the next measurement must include them
	}
	return n
}

// storeFenced stores a message if it fits the delay stream, on the condition that nothing was stored since the usage
// was measured. After a conflict it measures again and retries, for up to contentionTimeout.
func (g *gate) storeFenced(w pendingWrite) (wire.PubAck, error) {
	g.stamp(w.msg)
	size := delayedSize(w.msg)
	for began := time.Now(); time.Since(began) < contentionTimeout; {
		if err := g.capacity.checkFits(size, time.Until(w.at)); err != nil {
			return wire.PubAck{}, err
		}
		fenced := &nats.Msg{Subject: w.msg.Subject, Header: maps.Clone(w.msg.Header), Data: w.msg.Data}
		fenced.Header.Set(jetstream.ExpectedLastSeqHeader, strconv.FormatUint(g.capacity.lastSeq, 10))
		// The tiny window allows only one try. A retry could conflict with the first try, and the write would wrongly
		// count as refused.
		ack, err := wire.Await(context.Background(), func(done func(wire.PubAck, error)) { g.Wire.Store(fenced, time.Nanosecond, done) })
		if err == nil && !ack.Duplicate {
			g.capacity.bytes.used += size
			g.capacity.messages.used++
			g.capacity.lastSeq = ack.Sequence
		}
		if !errors.Is(err, wire.ErrConflict) {
			return ack, err
		}
		time.Sleep(rand.N(contentionPause))
		if err := g.measure(); err != nil {
			return wire.PubAck{}, err
		}
	}
	g.Warn("too many publishers compete for the remaining space in a stream of delayed jobs: raise its limits", "stream", g.stream)
	return wire.PubAck{}, wire.Explain(wire.ErrUnavailable, "stream %s is nearly full, and other publishers took the remaining space first", g.stream)
}

// stamp adds the server's time to a job, if there is room for that beside the header of a conditional write. The leader
// needs it to tell a revived job from a new one whose due time has passed.
func (g *gate) stamp(m *nats.Msg) {
	if m.Header["Nats-Schedule"] == nil || g.serverNow.IsZero() {
		return
	}
	m.Header[headers.Stored] = []string{strconv.FormatInt(g.serverNow.UnixMilli(), 10)}
	if delayedSize(m) > min(g.Wire.MaxPayload(), maxStampedBytes+int64(len(m.Data))) {
		delete(m.Header, headers.Stored)
	}
}
