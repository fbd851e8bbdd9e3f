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

	"github.com/fairlead/fairlead/agent/broker/wire"
)

const (
	// contentionTimeout is how long a fenced write competes with other writers before its publisher is told to try again.
	contentionTimeout = 5 * time.Second
	// contentionPause bounds the random pause after a lost race.
	contentionPause = 10 * time.Millisecond
)

// pendingWrite is a delayed message that waits for admission.
type pendingWrite struct {
	msg         *nats.Msg
	at          time.Time
	dedupWindow time.Duration // of duplicate suppression
	done        func(wire.PubAck, error)

	token       string // of its tenant
	tenantLimit int64  // delayed jobs of that tenant; 0: any number
}

// gate admits messages to one delay stream, in order. JetStream cannot do that: a stream with schedules must use discard: old, and so
// meets a limit by dropping accepted messages.
//
// Each round reads the stream's limits and use, once for all writes that wait. Far from the limits they go out together. Otherwise
// each is fenced by the stream's last sequence, so that two agents never take the same room.
type gate struct {
	*Delays
	queue, stream string
	capacity      capacity // owned by run
	reserve       reserve  // likewise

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

// admit stores a message in the delay stream if it fits. It does not block.
func (g *gate) admit(w pendingWrite) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting = append(g.waiting, w)
	if !g.running {
		g.running = true
		go g.run()
	}
}

// run admits writes until none waits.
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
			writes = g.admitRound(writes)
		}
	}
}

// admitRound answers at least one write, and returns those that need a new look at the stream.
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

// measure reads the stream's limits, its use and its ballast.
func (g *gate) measure() error {
	ctx, filter := context.Background(), g.reserveFilter(g.queue)
	info, err := g.Wire.SubjectsWithin(ctx, wire.AnswerWait, g.stream, filter)
	if errors.Is(err, context.DeadlineExceeded) { // a server of the cluster may have died with the request
		info, err = g.Wire.SubjectsWithin(ctx, wire.AnswerWait, g.stream, filter)
	}
	if errors.Is(err, wire.ErrStreamMissing) || errors.Is(err, nats.ErrNoResponders) {
		return wire.ErrNobody
	}
	if err != nil {
		return err
	}
	if !info.Config.AllowSchedules { // an old server ignores the setting, and the header
		return ErrUnsupported
	}
	g.reserve.pieces = info.State.Subjects
	g.capacity = capacity{
		bytes:    quota{limit: info.Config.MaxBytes, used: int64(info.State.Bytes)},
		messages: quota{limit: info.Config.MaxMessages, used: int64(info.State.Messages)},
		maxAge:   info.Config.MaxAge,
		largest:  min(info.Config.MaxBytes/largestDivisor, g.Wire.NC.MaxPayload()+recordOverhead),
		lastSeq:  info.State.LastSeq,
	}
	return nil
}

// storeUnfenced stores the leading writes that need no fence, and returns their number.
func (g *gate) storeUnfenced(writes []pendingWrite) (n int) {
	var stored sync.WaitGroup
	var bytes int64
	for _, w := range writes {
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

// storeFenced stores a message if it fits, on condition that nothing else was stored since the room was measured.
func (g *gate) storeFenced(w pendingWrite) (wire.PubAck, error) {
	size := delayedSize(w.msg)
	for began := time.Now(); time.Since(began) < contentionTimeout; {
		if err := g.capacity.checkFits(size, time.Until(w.at)); err != nil {
			return wire.PubAck{}, err
		}
		fenced := &nats.Msg{Subject: w.msg.Subject, Header: maps.Clone(w.msg.Header), Data: w.msg.Data}
		fenced.Header.Set(jetstream.ExpectedLastSeqHeader, strconv.FormatUint(g.capacity.lastSeq, 10))
		// The tiny window allows one try: a repeated write could conflict with itself, and be taken for refused.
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
