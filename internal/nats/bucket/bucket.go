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

	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Entry is one record of the coordination bucket.
type Entry struct {
	Key      string
	Value    []byte
	Revision uint64
	Deleted  bool
}

const (
	// markerTTL is how long JetStream keeps the delete marker of a deleted or expired record, so that every agent sees
	// the deletion.
	markerTTL = wire.MarkerAge
	// watchSilenceLimit is how long a watch that is behind a confirmed write may stay silent before it is reopened. A
	// watch can fall silent when a server dies.
	watchSilenceLimit = 3 * time.Second
	// maxDoublings limits how often watchSilenceLimit doubles while watches keep failing to catch up.
	maxDoublings = 3
)

// Bucket caches the coordination bucket in memory and writes to it. One watch updates the cache and notifies all
// subscribers. It is safe for concurrent use.
type Bucket struct {
	w          *wire.Wire
	log        hclog.Logger
	name       string
	ctx        context.Context // cancelled by Stop
	cancel     context.CancelFunc
	goroutines sync.WaitGroup
	restart    chan struct{} // tells run to reopen the watch
	opening    chan struct{} // signalled by run; see Opening
	foundFull  chan struct{} // tells followPurges that NATS has refused a write as full
	loaded     chan struct{} // closed when the first snapshot is complete
	markLoaded func()        // closes loaded

	mu       sync.Mutex
	started  bool
	entries  map[string]Entry // includes delete markers, whose revision is needed to recreate a key
	subs     []subscription
	seen     uint64        // the newest revision that the current watch has delivered
	advanced chan struct{} // closed when seen grows

	lastProgress     time.Time // when seen last grew, or a silent watch was abandoned
	abandonedWatches int       // silent watches abandoned since one last caught up

	unlimitedAt time.Time // when JetStream last reported that the bucket has no size limit

	keptDeleted []string // see KeepDeleted
	revived     []Entry  // to be deleted again when the snapshot is complete

	scope    scope
	families map[string]bool // first tokens of the keys in use

	everLoaded   bool
	failure      error // the last watch's error; nil once a watch has caught up
	failingSince time.Time
}

type subscription struct {
	prefix string
	f      func(Entry)
}

// New returns a Bucket for the key-value bucket with the given name. Its cache is empty until [Bucket.Start] is called.
// The caller must report changes of the connection through [Bucket.Connection].
func New(w *wire.Wire, name string, log hclog.Logger) *Bucket {
	b := &Bucket{
		w: w, log: log.Named("bucket"), name: name, families: map[string]bool{"schedule": true}, // these keys are read without a subscription
		entries: map[string]Entry{}, advanced: make(chan struct{}), restart: make(chan struct{}, 1), loaded: make(chan struct{}),
		foundFull: make(chan struct{}, 1), opening: make(chan struct{}, 1),
	}
	b.markLoaded = sync.OnceFunc(func() { close(b.loaded) })
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

// Subscribe calls f for every existing record whose key starts with prefix, and then for every change to such a record.
// f must not block, and must not call the Bucket's methods.
func (b *Bucket) Subscribe(prefix string, f func(Entry)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.includeLocked(prefix)
	b.subs = append(b.subs, subscription{prefix, f})
	for _, e := range b.listLocked(prefix) { // records are independent of each other
		f(e)
	}
}

// Get returns the cached record for key, and whether it exists. The cache may lag a moment behind other agents' writes.
func (b *Bucket) Get(key string) (Entry, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e, ok := b.entries[key]
	return e, ok && !e.Deleted
}

// List returns the cached records whose keys start with prefix, in no particular order.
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

// Read reads a record from the NATS server that leads the bucket's stream, bypassing the cache. If the record does not
// exist, the entry has Deleted set. Its Revision is then the revision of the delete marker, or 0 if there is no marker.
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
		b.goroutines.Go(b.followPurges)
	}
}

// Connection tells the bucket that the NATS connection has gone up or down, and must be called on every such change.
//
// After a reconnect it reopens the watch that updates the cache. The watch's consumer lived in the server's memory and
// might be gone, and the watch would take seconds to notice that by itself.
func (b *Bucket) Connection(up bool) {
	b.mu.Lock()
	started := b.started
	b.mu.Unlock()
	if up && started {
		b.reopen()
	}
}

// reopen tells the goroutine that runs the watch to restart it. It does not block.
func (b *Bucket) reopen() { loop.Signal(b.restart) }

// Loaded returns a channel that is closed once the cache has loaded its first complete snapshot.
func (b *Bucket) Loaded() <-chan struct{} { return b.loaded }

// Opening returns a channel that is signalled whenever the watch is about to be opened again, as it is after the bucket
// was deleted or replaced. It is for one receiver.
func (b *Bucket) Opening() <-chan struct{} { return b.opening }

// Stop ends the watch. It can be called twice, and without Start.
func (b *Bucket) Stop() {
	b.mu.Lock()
	b.cancel()
	b.mu.Unlock()
	b.goroutines.Wait()
}

// run keeps the watch open until Stop, and reopens it with a backoff whenever it ends.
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
		case <-b.restart: // the bucket may be available again
		case <-b.ctx.Done():
		}
		loop.Signal(b.opening)
	}
}

// watch opens one watch, and applies its snapshot and then its updates to the cache. It returns an error if the watch
// fails, and nil if it is asked to restart or stop.
func (b *Bucket) watch() error {
	ctx, cancel := context.WithCancel(b.ctx)
	defer cancel()
	kv, err := wire.Permitted(ctx, b.w, "$JS.API.STREAM.INFO.KV_"+b.name, func(ctx context.Context) (jetstream.KeyValue, error) {
		return b.w.JS.KeyValue(ctx, b.name)
	})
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
	// Revisions may have gone backwards: a power cut may have lost the server's last writes, or an operator may have
	// recreated the bucket.
	b.mu.Lock()
	b.seen = 0
	b.mu.Unlock()
	snapshot := map[string]bool{} // the keys received so far; nil once the snapshot is complete
	// These records are covered by a cached tombstone that NATS may have lost, so they wait until the snapshot is
	// complete.
	suspects := map[string]Entry{}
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

// apply stores a record from the watch in the cache, and notifies the subscribers if the record has changed. It also
// wakes the writers that are waiting for the record's revision to reach the cache.
//
// The scope argument says which keys the delivering watch covers. If the bucket has since switched to another scope,
// apply wakes no writers.
func (b *Bucket) apply(e Entry, watched scope) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hideIfRevivedLocked(&e)
	before := b.entries[e.Key]
	b.entries[e.Key] = e
	if e.Deleted {
		time.AfterFunc(markerTTL, func() { b.evictMarker(e) })
	}
	// A reopened watch first repeats the records that are already cached.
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

// dropMissing removes from the cache the records that a new watch should have delivered in its initial snapshot, but
// did not. It notifies the subscribers of each removal. Such records were deleted while no watch was open, or were lost
// when the whole bucket was recreated.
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

// finishSnapshot marks the cache as loaded and healthy after the watch has delivered all existing records. It also
// deletes the records that a crash of NATS has brought back.
func (b *Bucket) finishSnapshot() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deleteRevivedLocked()
	b.everLoaded, b.failure, b.abandonedWatches = true, nil, 0
	b.markLoaded()
}

// evictMarker removes the delete marker e from the cache, unless the key has been written since. JetStream has expired
// the marker by the time this is called.
func (b *Bucket) evictMarker(e Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now := b.entries[e.Key]; now.Deleted && now.Revision == e.Revision {
		delete(b.entries, e.Key)
	}
}

// Put writes a record and returns its revision. After a successful Put, the cache contains this record and all earlier
// writes, and the subscribers have been notified. If the error is [wire.ErrOutcomeUnknown], the record might have been
// written anyway. The bucket's other write methods behave in the same way.
func (b *Bucket) Put(ctx context.Context, key string, value []byte) (revision uint64, err error) {
	return b.write(ctx, key, value, nil)
}

// PutFor is like [Bucket.Put], but JetStream deletes the record after ttl unless it is written again.
func (b *Bucket) PutFor(ctx context.Context, key string, value []byte, ttl time.Duration) (revision uint64, err error) {
	return b.write(ctx, key, value, nats.Header{headers.TTL: {ttl.String()}})
}

// Swap writes a record only if its current revision equals revision, and returns the new revision. A revision of 0
// requires that the record does not exist. If the condition fails, Swap returns [ErrConflict].
func (b *Bucket) Swap(ctx context.Context, key string, value []byte, revision uint64) (uint64, error) {
	b.mu.Lock()
	marker := b.entries[key]
	b.mu.Unlock()
	if revision == 0 && marker.Deleted {
		written, err := b.write(ctx, key, value, wire.ExpectLast(marker.Revision))
		if !errors.Is(err, ErrConflict) {
			return written, err
		}
		// Either JetStream has expired the marker, or the record exists again. The next write succeeds only in the
		// first case.
	}
	return b.write(ctx, key, value, wire.ExpectLast(revision))
}

// MaxValue returns the size of the largest value that a record can have, in bytes.
func (b *Bucket) MaxValue() int {
	const headerRoom = 512
	return int(min(b.w.MaxPayload(), math.MaxInt32)) - headerRoom
}

// write publishes a record with the headers h, waits until the watch has delivered it to the cache, and returns its
// revision.
func (b *Bucket) write(ctx context.Context, key string, value []byte, h nats.Header) (uint64, error) {
	m := &nats.Msg{Subject: "$KV." + b.name + "." + key, Header: h, Data: value}
	b.mu.Lock()
	b.includeLocked(key)
	before := b.seen
	b.mu.Unlock()
	ack, err := wire.Await(ctx, func(done func(wire.PubAck, error)) { b.w.Write(m, done) })
	if errors.Is(err, wire.ErrStoreFull) {
		loop.Signal(b.foundFull)
	}
	if errors.Is(err, wire.ErrNobody) {
		b.reopen() // the watch would notice only after a long silence
		err = fmt.Errorf("%w: no NATS server accepts writes to %s, because the bucket was deleted or has no leader, as in a full cluster (%w)", ErrUnusable, b.name, err)
	}
	if err == nil {
		if ack.Sequence <= before { // the bucket was recreated, and the watch still follows the old one
			b.mu.Lock()
			b.seen = 0
			b.mu.Unlock()
			b.reopen()
		}
		err = b.waitForRevision(ctx, ack.Sequence)
	}
	return ack.Sequence, err
}

// waitForRevision blocks until the watch has delivered revision. It keeps waiting as long as the watch makes progress,
// because a large bucket takes a while to load. If the watch stays silent, the error wraps wire.ErrOutcomeUnknown.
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

// abandonWatchIfSilent reports whether the watch has been silent for so long that the caller should reopen it. If
// several writers are waiting, only one of them gets true, because each new watch reloads the whole bucket. The allowed
// silence doubles with each abandoned watch, because a server can need seconds to start a watch on many records.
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
