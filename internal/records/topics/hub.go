package topics

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// confirmTimeout is how long NATS may take to confirm a broadcast or a subscription.
const confirmTimeout = 5 * time.Second

// Hub publishes broadcasts and manages the topic subscriptions of one agent. It is safe for concurrent use.
type Hub struct {
	wire  *wire.Wire
	names names.Names

	mu       sync.Mutex
	topics   map[string]*topic // only topics that have subscribers
	buffered int               // bytes in all buffers
}

// topic is the NATS subscription that all of this agent's subscribers to one topic share. If each subscriber had its
// own subscription, NATS would send a copy of every broadcast for each. Those copies could flood the connection, which
// jobs also use.
type topic struct {
	name  string
	ready chan struct{} // closed when sub and err are set
	sub   *wire.Subscription
	err   error

	subscribers map[*Subscriber]struct{} // guarded by the hub's lock
}

// Subscriber is one app's subscription to a topic. The caller must close it.
type Subscriber struct {
	// Signal receives a value when Take may have a broadcast to return.
	Signal chan struct{}

	hub    *Hub
	topic  *topic
	buffer buffer // guarded by the hub's lock
}

// New returns a hub that uses the connection w. The hub's subscriptions end when the connection is closed.
func New(w *wire.Wire, n names.Names) *Hub {
	return &Hub{wire: w, names: n, topics: map[string]*topic{}}
}

// Publish sends a broadcast to the named topic, and blocks until NATS has received it. If the error wraps
// [wire.ErrTooLarge] or [wire.ErrUnavailable], nothing was sent. If it wraps [wire.ErrOutcomeUnknown], the broadcast
// might have been sent.
func (h *Hub) Publish(ctx context.Context, name string, b Broadcast) error {
	m := &nats.Msg{Subject: h.names.Topic(name), Data: b.Data}
	if b.ContentType != "" {
		m.Header = nats.Header{headers.ContentType: {b.ContentType}}
	}
	if !h.wire.Connected() {
		return wire.ErrUnavailable
	}
	if err := h.wire.CheckSize(m, 0); err != nil {
		return err
	}
	return h.sendAndConfirm(ctx, rights.Publish, m.Subject, func() error { return h.wire.NC.PublishMsg(m) })
}

// sendAndConfirm calls a function that publishes or subscribes to the given subject. It then flushes the connection, to
// confirm that the server has read the command.
//
// It returns an error if the server denied permission. The flush is enough to detect that, because the server reports a
// denial as an error on the connection before it replies to the flush.
func (h *Hub) sendAndConfirm(ctx context.Context, dir rights.Direction, subject string, send func() error) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	nc := h.wire.NC.Current()
	before := nc.LastError()
	if err := send(); err != nil {
		return fmt.Errorf("%w: %w", wire.ErrUnavailable, err)
	}
	if err := nc.FlushWithContext(ctx); err != nil {
		return fmt.Errorf("%w: %w", wire.ErrOutcomeUnknown, err)
	}
	if last := nc.LastError(); !errors.Is(last, before) { // each denial is a new error value
		if refused := h.wire.Deny(last); refused != nil && refused.Direction == dir && refused.Subject == subject {
			return refused
		}
	}
	return nil
}

// Subscribe subscribes to a topic, and blocks for at most a few seconds until NATS has confirmed the subscription.
// Errors wrap [wire.ErrUnavailable], [wire.ErrSubscriptionLimit] or [wire.ErrOutcomeUnknown]. After an error, there is
// nothing to close.
func (h *Hub) Subscribe(name string) (*Subscriber, error) {
	if !h.wire.Connected() {
		return nil, wire.ErrUnavailable
	}
	h.mu.Lock()
	t, known := h.topics[name]
	if !known {
		t = &topic{name: name, ready: make(chan struct{}), subscribers: map[*Subscriber]struct{}{}}
		h.topics[name] = t
	}
	s := &Subscriber{Signal: make(chan struct{}, 1), hub: h, topic: t, buffer: buffer{total: &h.buffered}}
	t.subscribers[s] = struct{}{}
	h.mu.Unlock()
	if !known {
		h.open(t)
	}
	if <-t.ready; t.err != nil {
		s.Close()
		return nil, t.err
	}
	return s, nil
}

// open creates the NATS subscription for t, and closes t.ready. If that fails, it removes the topic, so that the next
// subscriber tries again.
func (h *Hub) open(t *topic) {
	defer close(t.ready)
	subject := h.names.Topic(t.name)
	refused := h.wire.WatchSubscriptions()
	t.err = h.sendAndConfirm(context.Background(), rights.Subscribe, subject, func() (err error) {
		t.sub, err = h.wire.NC.Listen(subject, func(m *nats.Msg) { h.fanOut(t, m) })
		return err
	})
	if t.err == nil && refused() {
		t.err = wire.ErrSubscriptionLimit
	}
	if t.err != nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.topics, t.name)
	}
}

// fanOut adds a message to the buffer of each subscriber of t. It never waits for a subscriber.
func (h *Hub) fanOut(t *topic, m *nats.Msg) {
	b := &Broadcast{ContentType: m.Header.Get(headers.ContentType), Data: m.Data}
	h.mu.Lock()
	defer h.mu.Unlock()
	for s := range t.subscribers { // order does not matter: the buffers are independent
		s.buffer.push(b)
		loop.Signal(s.Signal)
	}
}

// Take removes and returns the oldest buffered broadcast, or nil if there is none. It also returns how many broadcasts
// were dropped since the last call. It does not block.
func (s *Subscriber) Take() (b *Broadcast, dropped int) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	dropped, s.buffer.dropped = s.buffer.dropped, 0
	return s.buffer.pop(), dropped
}

// Close ends the subscription. Call it once.
func (s *Subscriber) Close() {
	h, t := s.hub, s.topic
	h.mu.Lock()
	s.buffer.clear()
	delete(t.subscribers, s)
	last := len(t.subscribers) == 0
	if last && h.topics[t.name] == t {
		delete(h.topics, t.name)
	}
	h.mu.Unlock()
	if last {
		_ = t.sub.Unsubscribe() // fails only if the subscription is gone anyway
	}
}
