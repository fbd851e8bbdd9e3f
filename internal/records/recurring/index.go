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

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// minScanChanges is the number of unread messages from which a consumer is cheaper than single reads.
const minScanChanges = 200

// Index provides the schedules that were set through the API and are kept in a [Store]. It finds new and changed
// schedules by reading the store's stream in sequence order. It implements [Source].
type Index struct {
	*Store
	warn func(text string, args ...any)

	// The goroutine that calls Changes owns these fields.
	idle       bool            // the queue has never used the stream, so only the bucket is watched
	storage    *config.Storage // the storage settings last applied to the stream
	created    time.Time       // the creation time of the stream that cursor refers to
	reconnects uint64          // the connection's reconnect count at that time
	cursor     uint64          // all messages up to this sequence have been reported

	freeBytes atomic.Int64 // how much progress may still grow, as of the last call of Changes

	mu  sync.Mutex
	own map[uint64]bool // sequences above the cursor that Advance has written
}

// NewIndex returns an [Index] that provides the schedules in the given store, for one term of the queue's leader.
func NewIndex(s *Store, warn func(text string, args ...any)) *Index {
	return &Index{Store: s, warn: warn, own: map[uint64]bool{}}
}

// Changes reads the stream's new messages, and passes each new or changed schedule to the callback. It returns the
// number of stored schedules. It reports all schedules again if the stream might have reused sequences, for example
// after a restore or a reconnect.
func (x *Index) Changes(ctx context.Context, def *config.Queue, note func(Hint)) (int, error) {
	_, used := x.Summary()
	if x.idle && !used {
		return 0, nil
	}
	info, err := x.info(ctx)
	if !used && errors.Is(err, wire.ErrUnavailable) {
		return 0, nil // a cluster is still electing the leader of the new stream, and the next call looks again
	}
	if err != nil {
		return 0, err
	}
	x.idle = !used && (info == nil || info.State.Messages == 0)
	if info == nil || x.idle {
		return 0, nil
	}
	x.freeBytes.Store(freeBytesIn(info))
	x.applyStorage(ctx, def)
	// A stream that was restored, or has lost its newest messages, reuses sequences for other messages.
	if reconnects := x.Wire.NC.Stats().Reconnects; !info.Created.Equal(x.created) || reconnects != x.reconnects || info.State.LastSeq < x.cursor {
		x.created, x.reconnects = info.Created, reconnects
		x.Rewind()
	}
	if info.State.FirstSeq > 0 {
		x.cursor = max(x.cursor, info.State.FirstSeq-1)
	}
	return int(info.State.Messages), x.catchUp(ctx, info.State.LastSeq, note)
}

// applyStorage updates the stream to the storage settings of def. It tries once for each change of those settings, and
// logs a failure.
func (x *Index) applyStorage(ctx context.Context, def *config.Queue) {
	if x.storage != nil && *x.storage == def.Storage {
		return
	}
	x.storage = new(def.Storage)
	if err := x.Ensure(ctx, *def); err != nil && ctx.Err() == nil {
		x.warn("the settings of the stream of schedules are out of date: run fairlead setup", "queue", x.Queue, "error", err)
	}
}

// catchUp reads the stream from the index's cursor up to the given sequence, and passes each schedule that it finds to
// the callback.
func (x *Index) catchUp(ctx context.Context, last uint64, note func(Hint)) error {
	visit := func(m *wire.Stored) {
		x.cursor = max(x.cursor, m.Seq)
		if ref, ok := parseSubjectSuffix(strings.TrimPrefix(m.Subject, x.prefix())); ok {
			h := decodeHint(ref, m)
			if x.isRevived(ref, m) {
				h.Next = m.Time // makes it due now, and reading it deletes it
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

// countForeignWrites returns how many of the stream's new messages have to be read. It counts the sequences after the
// cursor, up to the given one, and excludes those that [Index.Advance] wrote itself.
func (x *Index) countForeignWrites(last uint64) int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	maps.DeleteFunc(x.own, func(seq uint64, _ bool) bool { return seq <= x.cursor })
	return int64(last) - int64(x.cursor) - int64(len(x.own))
}

// skipOwn moves the cursor past the messages that [Index.Advance] has written. These messages need not be read, because
// the runner already updated its timetable when it wrote them.
func (x *Index) skipOwn() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for x.own[x.cursor+1] {
		x.cursor++
		delete(x.own, x.cursor)
	}
}

// Rewind makes the next call of [Index.Changes] read the stream from its start, and report all schedules again.
func (x *Index) Rewind() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.cursor = 0
	clear(x.own)
}

// Advance stores a schedule with its new progress. It returns [wire.ErrConflict] if the schedule has changed since it
// was read. If the stream is full, Advance stores a shortened message that is no larger than the previous one.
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
	if errors.Is(err, wire.ErrQueueFull) { // a PUT has used the free space since it was measured
		m = encodeInPlace(subject, *s)
		seq, err = x.write(ctx, m)
	}
	if err == nil {
		s.revision, s.storedSize = seq, s.storedSize+s.growthTo(m)
		x.mu.Lock()
		defer x.mu.Unlock()
		x.own[seq] = true
	}
	return err
}
