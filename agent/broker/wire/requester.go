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
	nc      *Conn
	prefix  string // inbox, with a trailing dot
	sub     *Subscription
	limit   int
	timeout time.Duration // for the answer to a small request

	mu          sync.Mutex
	serial      uint64
	inFlight    map[uint64]*request
	queue       []*request // not sent yet, in order
	expiryTimer *time.Timer
	closed      bool
}

// request is a request that waits for its answer.
type request struct {
	msg      *nats.Msg
	done     func(answer *nats.Msg, err error)
	deadline time.Time
	refused  error // why there will be no answer, if there is none until the deadline
}

func newRequester(nc *Conn, limit int, timeout time.Duration) (*Requester, error) {
	r := &Requester{nc: nc, prefix: nc.NewInbox() + ".", limit: limit, timeout: timeout, inFlight: map[uint64]*request{}}
	sub, err := nc.Listen(r.prefix+"*", r.handleReply)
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
	c, failed := &request{msg: m, done: done}, false
	if len(r.inFlight) < r.limit { // then nothing is queued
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
func (r *Requester) sendLocked(c *request) (sent bool) {
	r.serial++
	c.deadline = time.Now().Add(r.timeout + Wait(int64(len(c.msg.Data))) - AnswerWait)
	var digits [13]byte // enough for any serial, and on the stack
	c.msg.Reply = r.prefix + string(strconv.AppendUint(digits[:0], r.serial, 36))
	if err := r.nc.PublishMsg(c.msg); err != nil {
		return false
	}
	r.inFlight[r.serial] = c
	if r.expiryTimer == nil {
		r.expiryTimer = time.AfterFunc(r.timeout, r.expire)
	}
	return true
}

func failUnsent(unsent []*request) {
	for _, c := range unsent {
		c.done(nil, ErrUnavailable)
	}
}

func (r *Requester) handleReply(m *nats.Msg) {
	id, err := strconv.ParseUint(m.Subject[len(r.prefix):], 36, 64)
	if err != nil {
		return
	}
	r.mu.Lock()
	c, open := r.inFlight[id]
	delete(r.inFlight, id)
	failed := r.sendQueuedLocked()
	r.mu.Unlock()
	failUnsent(failed)
	if !open {
		return // answered after it was given up
	}
	if len(m.Data) == 0 && m.Header.Get("Status") == "503" {
		c.done(nil, ErrNobody)
		return
	}
	c.done(m, nil)
}

// sendQueuedLocked sends waiting requests while there is room, and returns those that could not be sent.
func (r *Requester) sendQueuedLocked() (failed []*request) {
	for len(r.queue) > 0 && len(r.inFlight) < r.limit {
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
	var late []*request
	r.mu.Lock()
	next := time.Duration(0)
	for id, c := range r.inFlight {
		if left := c.deadline.Sub(now); left <= 0 {
			late = append(late, c)
			delete(r.inFlight, id)
		} else if next == 0 || left < next {
			next = left
		}
	}
	failed := r.sendQueuedLocked()
	if len(r.inFlight) > 0 && !r.closed {
		r.expiryTimer.Reset(max(next, 10*time.Millisecond))
	} else {
		r.expiryTimer = nil
	}
	r.mu.Unlock()
	for _, c := range late {
		c.done(nil, cmp.Or(c.refused, ErrOutcomeUnknown))
	}
	failUnsent(failed)
}

// handleDenial gives up, in a moment, the calls that this identity may not make: nothing comes of them.
func (r *Requester) handleDenial(e *NotPermittedError) {
	soon := time.Now().Add(denialGrace)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.inFlight { // each by itself
		if c.msg.Subject == e.Subject && c.deadline.After(soon) {
			c.deadline, c.refused = soon, e
		}
	}
	if r.expiryTimer != nil && !r.closed {
		r.expiryTimer.Reset(denialGrace)
	}
}

// failAll gives up everything in flight: whether it was carried out is unknown.
func (r *Requester) failAll() {
	r.mu.Lock()
	flight, queued := r.inFlight, r.queue
	r.inFlight, r.queue = map[uint64]*request{}, nil
	r.mu.Unlock()
	for _, c := range flight {
		c.done(nil, ErrOutcomeUnknown)
	}
	failUnsent(queued)
}

// close fails all requests, and refuses later ones.
func (r *Requester) close() {
	r.mu.Lock()
	r.closed = true
	if r.expiryTimer != nil {
		r.expiryTimer.Stop()
	}
	r.mu.Unlock()
	_ = r.sub.Unsubscribe()
	r.failAll()
}
