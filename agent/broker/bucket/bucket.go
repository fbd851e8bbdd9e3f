package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/loop"
)

// Entry is one record of the coordination bucket.
type Entry struct {
	Key      string
	Value    []byte
	Revision uint64
	Deleted  bool
}

const (
	// markerTTL is how long JetStream keeps the mark of a deleted or expired record, so that every agent hears of it.
	markerTTL = wire.MarkerAge
	// watchSilenceLimit is how long a watch may be silent while it is behind a confirmed write before it is opened again: a watch can fall
	// silent when a server dies.
	watchSilenceLimit = 3 * time.Second
	// maxDoublings bounds how often that time doubles for watches that never catch up.
	maxDoublings = 3
)

// Bucket mirrors the coordination bucket in memory and writes to it. One watch feeds the mirror and all subscribers. It is safe for
// several goroutines.
type Bucket struct {
	w          *wire.Wire
	log        hclog.Logger
	name       string
	ctx        context.Context // until Stop
	cancel     context.CancelFunc
	goroutines sync.WaitGroup
	restart    chan struct{} // asks the loop to open the watch again
	loaded     chan struct{} // closed when the first snapshot is complete
	markLoaded func()        // closes loaded

	mu       sync.Mutex
	started  bool
	entries  map[string]Entry // also the marks of deleted records: where one is made anew, JetStream expects their revision
	subs     []subscription
	seen     uint64        // the newest revision that the watch has shown since it was opened
	advanced chan struct{} // closed when seen grows

	lastProgress     time.Time // when seen grew, or a silent watch was given up
	abandonedWatches int       // silent watches since one caught up

	unlimitedAt time.Time // when JetStream last said that the bucket has no size

	keptDeleted []string // see KeepDeleted
	revived     []Entry  // to be deleted again when the snapshot is complete

	scope    scope
	families map[string]bool // first tokens of the keys in use

	everLoaded   bool
	failure      error // of the last watch, until one has caught up
	failingSince time.Time
}

type subscription struct {
	prefix string
	f      func(Entry)
}

// New returns a mirror of the bucket with a name. It has to be told of the connection ([Bucket.Connection]), and is empty until
// it is started.
func New(w *wire.Wire, name string, log hclog.Logger) *Bucket {
	b := &Bucket{
		w: w, log: log.Named("bucket"), name: name, families: map[string]bool{"schedule": true}, // read without a subscription
		entries: map[string]Entry{}, advanced: make(chan struct{}), restart: make(chan struct{}, 1), loaded: make(chan struct{}),
	}
	b.markLoaded = sync.OnceFunc(func() { close(b.loaded) })
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

// Subscribe calls f with every record under a prefix: first those that are there, then every change. f must not block and
// must not call the bucket.
func (b *Bucket) Subscribe(prefix string, f func(Entry)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.includeLocked(prefix)
	b.subs = append(b.subs, subscription{prefix, f})
	for _, e := range b.listLocked(prefix) { // records are independent of each other
		f(e)
	}
}

// Get returns a record as the mirror has it.
func (b *Bucket) Get(key string) (Entry, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e, ok := b.entries[key]
	return e, ok && !e.Deleted
}

// List returns the records under a prefix as the mirror has them, in no order.
func (b *Bucket) List(prefix string) []Entry {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.listLocked(prefix)
}

func (b *Bucket) listLocked(prefix string) (list []Entry) {
	for key, e := range b.entries {
		if strings.HasPrefix(key, prefix) && !e.Deleted {
			list = append(list, e)
		}
	}
	return list
}

// Read returns a record as the stream's leader has it. One that does not exist has the revision of the mark of its deletion, or 0.
func (b *Bucket) Read(ctx context.Context, key string) (Entry, error) {
	m, err := b.w.Read(ctx, "KV_"+b.name, wire.Look{Last: "$KV." + b.name + "." + key})
	if m == nil || err != nil {
		return Entry{Key: key, Deleted: true}, err
	}
	e := Entry{Key: key, Value: m.Data, Revision: m.Seq}
	if m.Header.Get("KV-Operation") != "" || m.Header.Get("Nats-Marker-Reason") != "" {
		e.Value, e.Deleted = nil, true
	}
	return e, nil
}

// Start opens the watch, which is kept open until Stop. It does not wait, and can be called twice.
func (b *Bucket) Start() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.started && b.ctx.Err() == nil {
		b.started = true
		b.goroutines.Go(b.run)
	}
}

// Connection is to be called when the connection comes or goes. It opens the watch again when NATS is back: its consumer was in
// the server's memory, and may be gone; by itself the watch would notice that only seconds later.
func (b *Bucket) Connection(up bool) {
	b.mu.Lock()
	started := b.started
	b.mu.Unlock()
	if up && started {
		b.reopen()
	}
}

// reopen asks the loop to open the watch again.
func (b *Bucket) reopen() { loop.Signal(b.restart) }

// Loaded is closed when the mirror was complete for the first time.
func (b *Bucket) Loaded() <-chan struct{} { return b.loaded }

// Stop ends the watch. It can be called twice, and without Start.
func (b *Bucket) Stop() {
	b.mu.Lock()
	b.cancel()
	b.mu.Unlock()
	b.goroutines.Wait()
}

func (b *Bucket) run() {
	for try := 0; b.ctx.Err() == nil; try++ {
		began := time.Now()
		err := b.watch()
		if err != nil {
			b.recordFailure(err)
		}
		if err != nil && b.ctx.Err() == nil && (try < 3 || try%20 == 0) {
			b.log.Warn("the coordination bucket cannot be watched; trying again", "bucket", b.name, "error", err)
		}
		if err == nil || time.Since(began) > time.Minute {
			try = 0
		}
		select {
		case <-time.After(wire.ReconnectDelay(try)):
		case <-b.restart: // it may be there again
		case <-b.ctx.Done():
		}
	}
}

// watch mirrors the bucket until the watch breaks or is asked to open again (which is no error).
func (b *Bucket) watch() error {
	ctx, cancel := context.WithCancel(b.ctx)
	defer cancel()
	kv, err := b.w.JS.KeyValue(ctx, b.name)
	if err != nil {
		return wire.Translate(err)
	}
	b.mu.Lock()
	watched, filters := b.scope, b.scope.filters(b.families)
	b.mu.Unlock()
	w, err := kv.WatchFiltered(ctx, filters)
	if atConsumerLimit(err) {
		return b.explainLimit(ctx, err)
	}
	if err != nil {
		return wire.Translate(err)
	}
	defer func() { _ = w.Stop() }()
	// Revisions begin anew: a power cut may have taken the server's last writes, or the bucket was made anew by hand.
	b.mu.Lock()
	b.seen = 0
	b.mu.Unlock()
	snapshot := map[string]bool{}  // nil once complete
	suspects := map[string]Entry{} // covered by a tombstone that NATS may have lost, so they wait until the snapshot is complete
	for {
		select {
		case u, ok := <-w.Updates():
			switch {
			case !ok:
				return errors.New("NATS stopped sending the bucket's changes")
			case u == nil:
				b.dropMissing(snapshot, watched)
				for _, e := range suspects { // order does not matter: the records are independent
					b.apply(e, watched)
				}
				b.finishSnapshot()
				snapshot, suspects = nil, nil
			default:
				e := Entry{Key: u.Key(), Value: u.Value(), Revision: u.Revision(), Deleted: u.Operation() != jetstream.KeyValuePut}
				if snapshot != nil {
					snapshot[e.Key] = true
					b.queueStaleMarker(e, u.Created())
					if delete(suspects, e.Key); b.looksRevived(e) {
						suspects[e.Key] = e
						continue
					}
				}
				b.apply(e, watched)
			}
		case <-b.restart:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// apply takes over one record.
func (b *Bucket) apply(e Entry, watched scope) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hideIfRevivedLocked(&e)
	before := b.entries[e.Key]
	b.entries[e.Key] = e
	if e.Deleted {
		time.AfterFunc(markerTTL, func() { b.evictMarker(e) })
	}
	// A watch that was opened again begins with what is known.
	known := before.Revision == e.Revision && before.Deleted == e.Deleted && bytes.Equal(before.Value, e.Value)
	if gone := before.Revision == 0 || before.Deleted; !known && !(gone && e.Deleted) {
		b.notifyLocked(e)
	}
	if e.Revision > b.seen && watched == b.scope {
		b.seen, b.lastProgress = e.Revision, time.Now()
		close(b.advanced)
		b.advanced = make(chan struct{})
	}
}

func (b *Bucket) notifyLocked(e Entry) {
	for _, s := range b.subs {
		if strings.HasPrefix(e.Key, s.prefix) {
			s.f(e)
		}
	}
}

// dropMissing forgets what is not in a snapshot: it was deleted while nobody watched, or the whole bucket was made anew.
func (b *Bucket) dropMissing(snapshot map[string]bool, watched scope) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for key, e := range b.entries {
		if snapshot == nil || snapshot[key] || !watched.covers(key) {
			continue
		}
		if delete(b.entries, key); !e.Deleted {
			b.notifyLocked(Entry{Key: key, Revision: e.Revision, Deleted: true})
		}
	}
}

// finishSnapshot ends a snapshot.
func (b *Bucket) finishSnapshot() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deleteRevivedLocked()
	b.everLoaded, b.failure, b.abandonedWatches = true, nil, 0
	b.markLoaded()
}

// evictMarker forgets the mark of a deleted record, which JetStream has removed by now.
func (b *Bucket) evictMarker(e Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now := b.entries[e.Key]; now.Deleted && now.Revision == e.Revision {
		delete(b.entries, e.Key)
	}
}

// Put writes a record and returns its revision. When it returns no error, the mirror contains this record and everything that was
// written before the call, and subscribers have heard of it. It can return [wire.ErrOutcomeUnknown] after the record was written. All
// this is so of the other writes too.
func (b *Bucket) Put(ctx context.Context, key string, value []byte) (revision uint64, err error) {
	return b.write(ctx, key, value, nil)
}

// PutFor writes a record that JetStream deletes after a time, unless it is written again.
func (b *Bucket) PutFor(ctx context.Context, key string, value []byte, ttl time.Duration) (revision uint64, err error) {
	return b.write(ctx, key, value, nats.Header{headers.TTL: {ttl.String()}})
}

// Swap writes a record if its revision is the given one; 0 means that there must be none. It returns [ErrConflict] if not.
func (b *Bucket) Swap(ctx context.Context, key string, value []byte, revision uint64) (uint64, error) {
	b.mu.Lock()
	marker := b.entries[key]
	b.mu.Unlock()
	if revision == 0 && marker.Deleted {
		written, err := b.write(ctx, key, value, wire.ExpectLast(marker.Revision))
		if !errors.Is(err, ErrConflict) {
			return written, err
		}
		// JetStream has removed the mark, or the record is there again: only the first is as asked for.
	}
	return b.write(ctx, key, value, wire.ExpectLast(revision))
}

// MaxValue returns the size of the largest value that a record can have, in bytes.
func (b *Bucket) MaxValue() int {
	const headerRoom = 512
	return int(min(b.w.MaxPayload(), math.MaxInt32)) - headerRoom
}

// write writes a record, and waits until the mirror shows it.
func (b *Bucket) write(ctx context.Context, key string, value []byte, h nats.Header) (uint64, error) {
	m := &nats.Msg{Subject: "$KV." + b.name + "." + key, Header: h, Data: value}
	b.mu.Lock()
	b.includeLocked(key)
	before := b.seen
	b.mu.Unlock()
	ack, err := wire.Await(ctx, func(done func(wire.PubAck, error)) { b.w.Write(m, done) })
	if errors.Is(err, wire.ErrNobody) {
		b.reopen() // by itself the watch would notice only when it has heard nothing for long
		err = fmt.Errorf("%w: no NATS server accepts writes to %s, because the bucket was deleted or has no leader (%w)", ErrUnusable, b.name, err)
	}
	if err == nil {
		if ack.Sequence <= before { // another bucket has its name by now, and the watch waits for the old one
			b.mu.Lock()
			b.seen = 0
			b.mu.Unlock()
			b.reopen()
		}
		err = b.waitForRevision(ctx, ack.Sequence)
	}
	return ack.Sequence, err
}

// waitForRevision waits until the watch has shown a revision. It goes on waiting while the watch moves: a large bucket takes a while to read.
func (b *Bucket) waitForRevision(ctx context.Context, revision uint64) error {
	late := time.NewTimer(watchSilenceLimit)
	defer late.Stop()
	for {
		b.mu.Lock()
		seen, advanced := b.seen, b.advanced
		b.mu.Unlock()
		if seen >= revision {
			return nil
		}
		select {
		case <-advanced:
			late.Reset(watchSilenceLimit)
		case <-late.C:
			if b.abandonWatchIfSilent() {
				b.log.Info("the watch on the coordination bucket is behind; opening it again")
				b.reopen()
			}
			return wire.Explain(wire.ErrOutcomeUnknown, "the agent has not yet received the latest changes to the coordination bucket")
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", wire.ErrOutcomeUnknown, ctx.Err())
		case <-b.ctx.Done():
			return wire.ErrClosed
		}
	}
}

// abandonWatchIfSilent reports whether the watch has been silent for too long. A new one reads everything again, so writers that wait together
// open only one, and each gets twice the time of the last: a server can need seconds to begin a watch on many records.
func (b *Bucket) abandonWatchIfSilent() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.lastProgress) < watchSilenceLimit<<min(b.abandonedWatches, maxDoublings) {
		return false
	}
	b.lastProgress = time.Now()
	b.abandonedWatches++
	return true
}
