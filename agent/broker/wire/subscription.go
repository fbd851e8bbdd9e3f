package wire

import "github.com/nats-io/nats.go"

// Subscription is a subscription that moves with its [Conn]. Its fields are guarded by that one's mutex.
type Subscription struct {
	conn            *Conn
	subject         string
	handler         nats.MsgHandler
	messages, bytes int // pending limits
	sub             *nats.Subscription
}

// Subscribe subscribes on the current connection only. It is for answers that are asked for again, with a new subscription, when they
// do not come. Everything else uses [Conn.Listen].
func (c *Conn) Subscribe(subject string, handler nats.MsgHandler) (*nats.Subscription, error) {
	return c.Current().Subscribe(subject, handler)
}

// Listen calls handler with each message on a subject, also after the connection was replaced.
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

// SetPendingLimits bounds what may wait for the handler; -1 is no limit.
func (s *Subscription) SetPendingLimits(messages, bytes int) error {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.messages, s.bytes = messages, bytes
	return s.sub.SetPendingLimits(messages, bytes)
}

// Unsubscribe ends the subscription. Like that of nats.go, it tolerates nil.
func (s *Subscription) Unsubscribe() error {
	if s == nil {
		return nats.ErrBadSubscription
	}
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	delete(s.conn.subs, s)
	return s.sub.Unsubscribe()
}

// Drain ends the subscription once the handler has had what is on its way.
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
