package group

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/nats/bucket"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Op is a kind of write.
type Op string

// The kinds of writes.
const (
	Put    Op = "put"
	Swap   Op = "swap"
	Delete Op = "delete"
)

// Fault is a fault of one write. The zero value is none. It takes Delay to be carried out and confirmed, and then:
type Fault struct {
	Delay    time.Duration
	Refused  bool          // it is not carried out, and that is known: wire.ErrUnavailable
	Lost     bool          // it is not carried out; the outcome is unknown after AnswerWait
	Unknown  bool          // it is carried out; the outcome is unknown after AnswerWait
	Late     time.Duration // it is carried out only this long after the outcome was reported unknown; 0: not late
	Repeated bool          // it is carried out twice; the first is confirmed
}

// AnswerWait is how long a writer waits before it gives an outcome up as unknown.
const AnswerWait = 2 * time.Second

// syncLimit is how long a watch may be behind before it is opened again.
const syncLimit = 3 * time.Second

// Options shape a mirror.
type Options struct {
	Fault func(op Op, key string) Fault // nil: none
	Lag   func() time.Duration          // of the watch, for each record; nil: none
}

// Mirror is one agent's view of a [Store]. It is safe for several goroutines.
type Mirror struct {
	store *Store
	o     Options

	mu     sync.Mutex
	view   map[string]bucket.Entry
	subs   []subscription
	queue  []delivery // of the watch, in order
	seen   uint64
	moved  chan struct{} // closed when seen grows
	silent bool
	cut    bool
	only   string // the one heartbeat that is watched; "": all
	sent   int    // records that the watch has brought
}

type subscription struct {
	prefix string
	f      func(bucket.Entry)
}

type delivery struct {
	entry bucket.Entry
	due   time.Time
}

// SetSilent makes the watch fall silent. A write that waits for it in vain fails, and wakes it up again.
func (m *Mirror) SetSilent(silent bool) {
	m.mu.Lock()
	m.silent = silent
	m.mu.Unlock()
	m.deliver()
}

// Cut ends or restores the connection: writes fail, the watch is silent. What was under way is lost for good.
func (m *Mirror) Cut(cut bool) {
	m.mu.Lock()
	m.cut = cut
	m.mu.Unlock()
	m.deliver()
}

// Subscribe is as in the real bucket.
func (m *Mirror) Subscribe(prefix string, f func(bucket.Entry)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.subs = append(m.subs, subscription{prefix, f})
	for key, e := range m.view {
		if strings.HasPrefix(key, prefix) {
			f(e)
		}
	}
}

// MaxValue is that of a small server.
func (m *Mirror) MaxValue() int { return 8 << 10 }

// SkipSiblings is as in the real bucket: a new watch begins, with what is stored.
func (m *Mirror) SkipSiblings(key string) {
	m.store.mu.Lock()
	defer m.store.mu.Unlock()
	m.mu.Lock()
	m.only, m.queue, m.seen = key, nil, 0
	m.mu.Unlock()
	for _, e := range slices.SortedFunc(maps.Values(m.store.entries), func(a, b bucket.Entry) int { return int(a.Revision) - int(b.Revision) }) {
		m.watched(e)
	}
}

// Put is as in the real bucket.
func (m *Mirror) Put(ctx context.Context, key string, value []byte) (uint64, error) {
	return m.write(ctx, Put, bucket.Entry{Key: key, Value: value}, nil)
}

// PutFor is as in the real bucket, but nothing is deleted.
func (m *Mirror) PutFor(ctx context.Context, key string, value []byte, _ time.Duration) (uint64, error) {
	return m.Put(ctx, key, value)
}

// Swap is as in the real bucket.
func (m *Mirror) Swap(ctx context.Context, key string, value []byte, revision uint64) (uint64, error) {
	return m.write(ctx, Swap, bucket.Entry{Key: key, Value: value}, &revision)
}

// Delete is as in the real bucket.
func (m *Mirror) Delete(ctx context.Context, key string) error {
	_, err := m.write(ctx, Delete, bucket.Entry{Key: key, Deleted: true}, nil)
	return err
}

// write writes, and waits until the watch has shown it.
func (m *Mirror) write(ctx context.Context, op Op, e bucket.Entry, expected *uint64) (uint64, error) {
	revision, err := m.carryOut(ctx, op, e, expected)
	if err != nil {
		return 0, err
	}
	limited, cancel := context.WithTimeoutCause(ctx, syncLimit, wire.ErrOutcomeUnknown)
	defer cancel()
	for seen, moved := m.progress(); seen < revision; seen, moved = m.progress() {
		select {
		case <-moved:
		case <-limited.Done():
			if ctx.Err() == nil {
				m.SetSilent(false)
			}
			return 0, context.Cause(limited)
		}
	}
	return revision, nil
}

// progress returns how far the watch is, and what is closed when it gets further.
func (m *Mirror) progress() (seen uint64, moved <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.seen, m.moved
}

// carryOut carries out a write, with its fault, also when ctx ends before.
func (m *Mirror) carryOut(ctx context.Context, op Op, e bucket.Entry, expected *uint64) (uint64, error) {
	type outcome struct {
		revision uint64
		err      error
	}
	f, done := m.o.Fault(op, e.Key), make(chan outcome, 1)
	unknown := func() { done <- outcome{0, wire.ErrOutcomeUnknown} }
	time.AfterFunc(f.Delay, func() {
		m.mu.Lock()
		cut := m.cut
		m.mu.Unlock()
		switch {
		case cut, f.Refused:
			done <- outcome{0, wire.ErrUnavailable}
		case f.Lost:
			time.AfterFunc(AnswerWait, unknown)
		case f.Late > 0:
			time.AfterFunc(AnswerWait, unknown)
			time.AfterFunc(AnswerWait+f.Late, func() { _, _ = m.store.commit(e, expected) })
		case f.Unknown:
			_, _ = m.store.commit(e, expected)
			time.AfterFunc(AnswerWait, unknown)
		default:
			revision, err := m.store.commit(e, expected)
			if f.Repeated {
				_, _ = m.store.commit(e, expected)
			}
			done <- outcome{revision, err}
		}
	})
	select {
	case o := <-done:
		return o.revision, o.err
	case <-ctx.Done():
		return 0, fmt.Errorf("%w: %w", wire.ErrOutcomeUnknown, ctx.Err())
	}
}

// watched queues a record for the watch. The store's lock is held, which keeps the order.
func (m *Mirror) watched(e bucket.Entry) {
	lag := m.o.Lag()
	m.mu.Lock()
	if m.only == "" || e.Key == m.only || !strings.HasPrefix(e.Key, heartbeatPrefix) {
		m.sent++
		m.queue = append(m.queue, delivery{e, time.Now().Add(lag)})
	}
	m.mu.Unlock()
	time.AfterFunc(lag, m.deliver)
}

// deliver shows what is due, in order.
func (m *Mirror) deliver() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(m.queue) > 0 && !m.silent && !m.cut && !time.Now().Before(m.queue[0].due) {
		e := m.queue[0].entry
		m.queue = m.queue[1:]
		m.applyLocked(e)
		if e.Revision > m.seen {
			m.seen = e.Revision
			close(m.moved)
			m.moved = make(chan struct{})
		}
	}
}

func (m *Mirror) applyLocked(e bucket.Entry) {
	have, ok := m.view[e.Key]
	if ok && have.Revision >= e.Revision || !ok && e.Deleted {
		return
	}
	if e.Deleted {
		delete(m.view, e.Key)
	} else {
		m.view[e.Key] = e
	}
	for _, s := range m.subs {
		if strings.HasPrefix(e.Key, s.prefix) {
			s.f(e)
		}
	}
}
