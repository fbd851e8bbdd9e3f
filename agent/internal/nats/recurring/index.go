package recurring

import (
	"context"
	"errors"
	"maps"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/config"
)

// minScanChanges is how many changes make a consumer cheaper than single reads.
const minScanChanges = 200

// Index is the [Source] of the schedules in a [Store]. It follows the stream by sequence.
type Index struct {
	*Store
	warn func(text string, args ...any)

	// The caller of Changes owns these.
	idle       bool            // the queue has never used the stream, so only the bucket is watched
	storage    *config.Storage // that the stream was last brought to
	created    time.Time       // of the stream that cursor refers to
	reconnects uint64          // of the connection at that time
	cursor     uint64          // all messages up to this sequence are noted

	freeBytes atomic.Int64 // the bytes by which progress may still grow, as of the last call of Changes

	mu  sync.Mutex
	own map[uint64]bool // sequences above the cursor that Advance has written
}

// NewIndex returns the source for a term.
func NewIndex(s *Store, warn func(text string, args ...any)) *Index {
	return &Index{Store: s, warn: warn, own: map[uint64]bool{}}
}

// Changes implements [Source].
func (x *Index) Changes(ctx context.Context, def *config.Queue, note func(Hint)) (int, error) {
	_, used := x.Summary()
	if x.idle && !used {
		return 0, nil
	}
	info, err := x.info(ctx)
	if err != nil {
		return 0, err
	}
	x.idle = !used && (info == nil || info.State.Messages == 0)
	if info == nil || x.idle {
		return 0, nil
	}
	x.freeBytes.Store(freeBytesIn(info))
	x.applyStorage(ctx, def)
	// A stream that was restored, or has lost its end, gives the same sequences to other messages.
	if reconnects := x.Wire.NC.Stats().Reconnects; !info.Created.Equal(x.created) || reconnects != x.reconnects || info.State.LastSeq < x.cursor {
		x.created, x.reconnects = info.Created, reconnects
		x.Rewind()
	}
	if info.State.FirstSeq > 0 {
		x.cursor = max(x.cursor, info.State.FirstSeq-1)
	}
	return int(info.State.Messages), x.catchUp(ctx, info.State.LastSeq, note)
}

// applyStorage brings the stream to the definition's storage settings, once for each change of them.
func (x *Index) applyStorage(ctx context.Context, def *config.Queue) {
	if x.storage != nil && *x.storage == def.Storage {
		return
	}
	x.storage = new(def.Storage)
	if err := x.Ensure(ctx, *def); err != nil && ctx.Err() == nil {
		x.warn("the settings of the stream of schedules are out of date: run fairlead setup", "queue", x.Queue, "error", err)
	}
}

// catchUp notes the messages up to a sequence.
func (x *Index) catchUp(ctx context.Context, last uint64, note func(Hint)) error {
	visit := func(m *wire.Stored) {
		x.cursor = max(x.cursor, m.Seq)
		if ref, ok := parseSubjectSuffix(strings.TrimPrefix(m.Subject, x.prefix())); ok {
			h := decodeHint(ref, m)
			if x.isRevived(ref, m) {
				h.Next = m.Time // it is read at once, which deletes it
			}
			note(h)
		}
	}
	if x.countForeignWrites(last) >= minScanChanges {
		from := jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: x.cursor + 1}
		if err := x.Wire.Scan(ctx, x.stream(), from, math.MaxInt, visit); err != nil {
			return err
		}
	}
	for x.skipOwn(); x.cursor < last; x.skipOwn() {
		m, err := x.Wire.Read(ctx, x.stream(), wire.Look{Seq: x.cursor + 1, Filter: ">"})
		switch {
		case err != nil:
			return err
		case m == nil:
			x.cursor = last
		default:
			visit(m)
		}
	}
	return nil
}

// countForeignWrites returns how many sequences above the cursor others have written.
func (x *Index) countForeignWrites(last uint64) int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	maps.DeleteFunc(x.own, func(seq uint64, _ bool) bool { return seq <= x.cursor })
	return int64(last) - int64(x.cursor) - int64(len(x.own))
}

// skipOwn moves the cursor over messages that Advance has written. The timetable knows those from the outcome of their runs.
func (x *Index) skipOwn() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for x.own[x.cursor+1] {
		x.cursor++
		delete(x.own, x.cursor)
	}
}

// Rewind implements [Source].
func (x *Index) Rewind() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.cursor = 0
	clear(x.own)
}

// Advance implements [Source].
func (x *Index) Advance(ctx context.Context, s *Schedule) error {
	subject, err := x.subject(s.Ref)
	if err != nil {
		return err
	}
	m := encode(subject, s, wire.ExpectLast(s.revision))
	if growth := int64(s.growthTo(m)); growth > 0 && x.freeBytes.Add(-growth) < 0 {
		m = encodeInPlace(subject, *s)
	}
	seq, err := x.write(ctx, m)
	if errors.Is(err, wire.ErrQueueFull) { // a PUT has taken the room since it was measured
		seq, err = x.write(ctx, encodeInPlace(subject, *s))
	}
	if err == nil {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.own[seq] = true
	}
	return err
}
