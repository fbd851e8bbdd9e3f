package wire

import "github.com/nats-io/nats.go"

// Subscription is a subscription that is renewed when its [Conn] replaces the underlying connection. The Conn's mutex
// guards its fields.
type Subscription struct {
	conn            *Conn
	subject         string
	handler         nats.MsgHandler
	messages, bytes int // pending limits
	sub             *nats.Subscription
}

// Subscribe creates a subscription that ends when the connection is replaced. Use it only to receive replies, and only
// if the caller subscribes and asks again when a reply does not arrive. Otherwise use [Conn.Listen].
func (c *Conn) Subscribe(subject string, handler nats.MsgHandler) (*nats.Subscription, error) {
	return c.Current().Subscribe(subject, handler)
}

// Listen calls handler for each message on subject. The subscription continues after the connection is replaced.
func (c *Conn) Listen(subject string, handler nats.MsgHandler) (*Subscription, error) {
	s := &Subscription{conn: c, subject: subject, handler: handler, messages: nats.DefaultSubPendingMsgsLimit, bytes: nats.DefaultSubPendingBytesLimit}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := s.openLocked(c.Current()); err != nil {
		return nil, err
	}
	c.subs[s] = struct{}{}
	return s, nil
}

func (s *Subscription) openLocked(nc *nats.Conn) error {
	sub, err := nc.Subscribe(s.subject, s.handler)
	if err != nil {
		return err
	}
	s.sub = sub
	return sub.SetPendingLimits(s.messages, s.bytes)
}

// SetPendingLimits limits how many messages and bytes may be buffered for the handler. -1 means no limit.
func (s *Subscription) SetPendingLimits(messages, bytes int) error {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.messages, s.bytes = messages, bytes
	return s.sub.SetPendingLimits(messages, bytes)
}

// Unsubscribe ends the subscription. As in nats.go, a nil receiver returns an error instead of panicking.
func (s *Subscription) Unsubscribe() error {
	if s == nil {
		return nats.ErrBadSubscription
	}
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	delete(s.conn.subs, s)
	return s.sub.Unsubscribe()
}

// Drain ends the subscription after the handler has processed the messages that are already in transit.
func (s *Subscription) Drain() error {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	delete(s.conn.subs, s)
	return s.sub.Drain()
}

// IsValid reports whether messages can still arrive.
func (s *Subscription) IsValid() bool {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	return s.sub.IsValid()
}
