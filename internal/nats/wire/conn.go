package wire

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/base/names"
)

// Conn wraps a nats.go connection so that the connection can be replaced. That is needed because nats.go closes a
// connection permanently after a server error that it does not recognize. [Conn.Replace] then moves the subscriptions
// to a new connection.
//
// Conn also rewrites the subjects of requests so that they reach the configured JetStream domain. It is safe for
// concurrent use.
type Conn struct {
	domain  names.Domain
	current atomic.Pointer[clientConn]
	closed  atomic.Bool

	mu   sync.Mutex
	subs map[*Subscription]struct{}
}

// clientConn is one nats.go connection with its JetStream client.
type clientConn struct {
	nc         *nats.Conn
	js         jetstream.JetStream
	reconnects uint64 // how many reconnects happened before this connection
}

func newConn(nc *nats.Conn, domain names.Domain) (*Conn, error) {
	c := &Conn{domain: domain, subs: map[*Subscription]struct{}{}}
	return c, c.Replace(nc)
}

// Replace switches from a closed connection to nc, and renews all subscriptions on nc. If it returns an error, the
// caller must close nc.
func (c *Conn) Replace(nc *nats.Conn) error {
	js, err := jetstream.New(nc)
	if c.domain != "" {
		js, err = jetstream.NewWithDomain(nc, string(c.domain))
	}
	if err != nil {
		return fmt.Errorf("the JetStream client cannot be created: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed.Load() {
		return ErrClosed
	}
	for s := range c.subs {
		if err := s.openLocked(nc); err != nil {
			return fmt.Errorf("a subscription cannot be renewed on the new NATS connection: %w", err)
		}
	}
	next := &clientConn{nc: nc, js: js}
	if c.current.Load() != nil {
		next.reconnects = c.Stats().Reconnects + 1
	}
	c.current.Store(next)
	return nil
}

// Current returns the nats.go connection in use. Do not store the result, because the connection may be replaced.
func (c *Conn) Current() *nats.Conn { return c.current.Load().nc }

// Domain returns the JetStream domain that requests go to.
func (c *Conn) Domain() names.Domain { return c.domain }

// Close closes the connection permanently. Later calls of [Conn.Replace] fail.
func (c *Conn) Close() {
	c.mu.Lock()
	c.closed.Store(true)
	c.mu.Unlock()
	c.Current().Close()
}

// IsClosed reports whether Close was called.
func (c *Conn) IsClosed() bool { return c.closed.Load() }

// Stats returns the statistics of the current connection. The Reconnects field also counts the reconnects of all
// earlier connections that were replaced.
func (c *Conn) Stats() nats.Statistics {
	l := c.current.Load()
	stats := l.nc.Stats()
	stats.Reconnects += l.reconnects
	return stats
}

// Publish publishes data to subject on the current connection.
func (c *Conn) Publish(subject string, data []byte) error {
	return c.Current().Publish(c.domain.Qualify(subject), data)
}

// PublishRequest publishes data to the subject, and asks for the response to be sent to the given reply subject.
func (c *Conn) PublishRequest(subject, reply string, data []byte) error {
	return c.Current().PublishRequest(c.domain.Qualify(subject), reply, data)
}

// PublishMsg publishes m on the current connection.
func (c *Conn) PublishMsg(m *nats.Msg) error { return c.Current().PublishMsg(c.qualify(m)) }

// RequestMsgWithContext sends a message and waits for the first answer.
func (c *Conn) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	return c.Current().RequestMsgWithContext(ctx, c.qualify(m))
}

// qualify returns m with its subject rewritten for the JetStream domain. It copies m if the subject changes.
func (c *Conn) qualify(m *nats.Msg) *nats.Msg {
	if subject := c.domain.Qualify(m.Subject); subject != m.Subject {
		return &nats.Msg{Subject: subject, Reply: m.Reply, Header: m.Header, Data: m.Data}
	}
	return m
}

// IsConnected calls [nats.Conn.IsConnected] on the current connection.
func (c *Conn) IsConnected() bool { return c.Current().IsConnected() }

// MaxPayload calls [nats.Conn.MaxPayload] on the current connection.
func (c *Conn) MaxPayload() int64 { return c.Current().MaxPayload() }

// NewInbox calls [nats.Conn.NewInbox] on the current connection.
func (c *Conn) NewInbox() string { return c.Current().NewInbox() }

// FlushTimeout calls [nats.Conn.FlushTimeout] on the current connection.
func (c *Conn) FlushTimeout(limit time.Duration) error { return c.Current().FlushTimeout(limit) }

// FlushWithContext calls [nats.Conn.FlushWithContext] on the current connection.
func (c *Conn) FlushWithContext(ctx context.Context) error { return c.Current().FlushWithContext(ctx) }

// SubscribeSync calls [nats.Conn.SubscribeSync] on the current connection.
func (c *Conn) SubscribeSync(subject string) (*nats.Subscription, error) {
	return c.Current().SubscribeSync(subject)
}

// ConnectedServerName calls [nats.Conn.ConnectedServerName] on the current connection.
func (c *Conn) ConnectedServerName() string { return c.Current().ConnectedServerName() }

// ConnectedServerVersion calls [nats.Conn.ConnectedServerVersion] on the current connection.
func (c *Conn) ConnectedServerVersion() string { return c.Current().ConnectedServerVersion() }

// ConnectedUrl calls [nats.Conn.ConnectedUrl] on the current connection.
func (c *Conn) ConnectedUrl() string { return c.Current().ConnectedUrl() }

// Servers calls [nats.Conn.Servers] on the current connection.
func (c *Conn) Servers() []string { return c.Current().Servers() }
