package wire

import (
	"cmp"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

// Requester sends many concurrent requests and receives their replies on one inbox, without a goroutine per request. It
// limits the number of requests in flight, and further requests wait in order.
type Requester struct {
	nc      *Conn
	prefix  string // inbox, with a trailing dot
	sub     *Subscription
	limit   int
	timeout time.Duration // for the reply to a small request

	mu          sync.Mutex
	serial      uint64
	inFlight    map[uint64]*request
	queue       []*request // not sent yet, in order
	expiryTimer *time.Timer
	closed      bool
}

// request is a request that is queued or in flight.
type request struct {
	msg        *nats.Msg
	done       func(answer *nats.Msg, err error)
	bytesAhead int // of the messages that the server must receive before it can answer this one
	deadline   time.Time
	refused    error // if set, the error to report at the deadline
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

// Do sends the request m, or queues it if too many are in flight. done is called exactly once, possibly before Do
// returns, and must not block. It receives the reply or an error. The error wraps [ErrUnavailable] if m was not sent,
// was denied or had no responders. It is [ErrOutcomeUnknown] if m was sent but not answered, and [ErrClosed] if the
// Wire was already closed.
func (r *Requester) Do(m *nats.Msg, done func(*nats.Msg, error)) { r.doAfterBytes(0, m, done) }

// doAfterBytes is like Do, but its timeout also allows for the transfer of that many bytes before m.
func (r *Requester) doAfterBytes(bytesAhead int, m *nats.Msg, done func(*nats.Msg, error)) {
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		done(nil, ErrClosed)
		return
	}
	c, failed := &request{msg: m, done: done, bytesAhead: bytesAhead}, false
	if len(r.inFlight) < r.limit { // a free slot implies that the queue is empty
		failed = !r.sendLocked(c)
	} else {
		r.queue = append(r.queue, c)
	}
	r.mu.Unlock()
	if failed {
		done(nil, ErrUnavailable)
	}
}

// sendLocked publishes c, adds it to the requests in flight, and reports whether it was sent. Publishing under the lock
// is acceptable, because it normally only writes to the buffer of nats.go. If that is full, package dialer limits the wait.
func (r *Requester) sendLocked(c *request) (sent bool) {
	r.serial++
	c.deadline = time.Now().Add(r.timeout + Wait(int64(c.bytesAhead+len(c.msg.Data))) - AnswerWait)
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

// handleReply passes a reply to the callback of its request, and uses the freed slot for a queued request.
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
		return // the request has already failed
	}
	if len(m.Data) == 0 && m.Header.Get("Status") == "503" {
		c.done(nil, ErrNobody)
		return
	}
	c.done(m, nil)
}

// sendQueuedLocked sends queued requests until the in-flight limit is reached. It returns the requests that could not
// be sent.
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

// expire fails the requests whose deadline has passed, and sets the timer for the next deadline.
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
		// A small request that is sent later can be due before a large one.
		r.expiryTimer.Reset(max(min(next, r.timeout), 10*time.Millisecond))
	} else {
		r.expiryTimer = nil
	}
	r.mu.Unlock()
	for _, c := range late {
		c.done(nil, cmp.Or(c.refused, ErrOutcomeUnknown))
	}
	failUnsent(failed)
}

// handleDenial makes the requests in flight fail early after NATS has denied permission for their subject. It shortens
// their deadline, so that they fail with the given error unless a reply arrives within denialGrace.
func (r *Requester) handleDenial(e *NotPermittedError) {
	soon := time.Now().Add(denialGrace)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.inFlight { // order does not matter: the requests are independent
		if c.msg.Subject == e.Subject && c.deadline.After(soon) {
			c.deadline, c.refused = soon, e
		}
	}
	if r.expiryTimer != nil && !r.closed {
		r.expiryTimer.Reset(denialGrace)
	}
}

// failAll fails the in-flight requests with ErrOutcomeUnknown, and the queued requests with ErrUnavailable.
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
