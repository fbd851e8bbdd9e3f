package wire

import (
	"cmp"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

// Requester sends requests and matches answers on one inbox, many at a time, without a goroutine each. At most limit are
// in flight; the others wait in order.
type Requester struct {
	nc     *Conn
	prefix string // inbox, with a trailing dot
	sub    *Subscription
	limit  int
	wait   time.Duration // for the answer to a small request

	mu      sync.Mutex
	serial  uint64
	flight  map[uint64]*call
	queue   []*call // not sent yet, in order
	sweeper *time.Timer
	closed  bool
}

// call is a request that waits for its answer.
type call struct {
	msg      *nats.Msg
	done     func(answer *nats.Msg, err error)
	deadline time.Time
	refused  error // why there will be no answer, if there is none until the deadline
}

func newRequester(nc *Conn, limit int, wait time.Duration) (*Requester, error) {
	r := &Requester{nc: nc, prefix: nc.NewInbox() + ".", limit: limit, wait: wait, flight: map[uint64]*call{}}
	sub, err := nc.Listen(r.prefix+"*", r.answered)
	if err != nil {
		return nil, err
	}
	_ = sub.SetPendingLimits(-1, -1) // bounded by limit
	r.sub = sub
	return r, nil
}

// Do sends m, or queues it. done is called exactly once, from another goroutine or from this one, and must not block. It gets the answer,
// or the reason why there is none: [ErrUnavailable] when nothing was sent or nobody was there, [ErrOutcomeUnknown] when it was sent and
// not answered.
func (r *Requester) Do(m *nats.Msg, done func(*nats.Msg, error)) {
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		done(nil, ErrClosed)
		return
	}
	c, failed := &call{msg: m, done: done}, false
	if len(r.flight) < r.limit { // then nothing is queued
		failed = !r.sendLocked(c)
	} else {
		r.queue = append(r.queue, c)
	}
	r.mu.Unlock()
	if failed {
		done(nil, ErrUnavailable)
	}
}

// sendLocked puts c in flight. It is false when c could not be sent. (Publishing into nats.go's buffer does not wait for the network; it
// is the one call made under the lock.)
func (r *Requester) sendLocked(c *call) (sent bool) {
	r.serial++
	c.deadline = time.Now().Add(r.wait + Wait(int64(len(c.msg.Data))) - AnswerWait)
	var digits [13]byte // enough for any serial, and on the stack
	c.msg.Reply = r.prefix + string(strconv.AppendUint(digits[:0], r.serial, 36))
	if err := r.nc.PublishMsg(c.msg); err != nil {
		return false
	}
	r.flight[r.serial] = c
	if r.sweeper == nil {
		r.sweeper = time.AfterFunc(r.wait, r.expire)
	}
	return true
}

func fail(unsent []*call) {
	for _, c := range unsent {
		c.done(nil, ErrUnavailable)
	}
}

func (r *Requester) answered(m *nats.Msg) {
	id, err := strconv.ParseUint(m.Subject[len(r.prefix):], 36, 64)
	if err != nil {
		return
	}
	r.mu.Lock()
	c, open := r.flight[id]
	delete(r.flight, id)
	failed := r.refillLocked()
	r.mu.Unlock()
	fail(failed)
	if !open {
		return // answered after it was given up
	}
	if len(m.Data) == 0 && m.Header.Get("Status") == "503" {
		c.done(nil, ErrNobody)
		return
	}
	c.done(m, nil)
}

// refillLocked sends waiting requests while there is room, and returns those that could not be sent.
func (r *Requester) refillLocked() (failed []*call) {
	for len(r.queue) > 0 && len(r.flight) < r.limit {
		c := r.queue[0]
		r.queue[0] = nil
		r.queue = r.queue[1:]
		if !r.sendLocked(c) {
			failed = append(failed, c)
		}
	}
	if len(r.queue) == 0 {
		r.queue = nil
	}
	return failed
}

// expire gives up calls that were not answered in time.
func (r *Requester) expire() {
	now := time.Now()
	var late []*call
	r.mu.Lock()
	next := time.Duration(0)
	for id, c := range r.flight {
		if left := c.deadline.Sub(now); left <= 0 {
			late = append(late, c)
			delete(r.flight, id)
		} else if next == 0 || left < next {
			next = left
		}
	}
	failed := r.refillLocked()
	if len(r.flight) > 0 && !r.closed {
		r.sweeper.Reset(max(next, 10*time.Millisecond))
	} else {
		r.sweeper = nil
	}
	r.mu.Unlock()
	for _, c := range late {
		c.done(nil, cmp.Or(c.refused, ErrOutcomeUnknown))
	}
	fail(failed)
}

// refused gives up, in a moment, the calls that this identity may not make: nothing comes of them.
func (r *Requester) refused(e *NotPermittedError) {
	soon := time.Now().Add(denialGrace)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.flight { // each by itself
		if c.msg.Subject == e.Subject && c.deadline.After(soon) {
			c.deadline, c.refused = soon, e
		}
	}
	if r.sweeper != nil && !r.closed {
		r.sweeper.Reset(denialGrace)
	}
}

// disconnected gives up everything in flight: whether it was carried out is unknown.
func (r *Requester) disconnected() {
	r.mu.Lock()
	flight, queued := r.flight, r.queue
	r.flight, r.queue = map[uint64]*call{}, nil
	r.mu.Unlock()
	for _, c := range flight {
		c.done(nil, ErrOutcomeUnknown)
	}
	fail(queued)
}

// close fails all requests, and refuses later ones.
func (r *Requester) close() {
	r.mu.Lock()
	r.closed = true
	if r.sweeper != nil {
		r.sweeper.Stop()
	}
	r.mu.Unlock()
	_ = r.sub.Unsubscribe()
	r.disconnected()
}
