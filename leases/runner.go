package leases

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/nats/bucket"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// ErrNotReleased is returned by [Runner.Stop] if the release of the lease was not confirmed in time. The runner no
// longer holds the lease, but other candidates may have to wait for the TTL.
var ErrNotReleased = errors.New("leases: stopped without a confirmed release")

// Entry is a record of the coordination bucket. Its fields are Key, Value, Revision and Deleted.
type Entry = bucket.Entry

// Bucket is the part of the coordination bucket that a [Runner] uses.
type Bucket interface {
	Read(ctx context.Context, key string) (Entry, error)
	Swap(ctx context.Context, key string, value []byte, revision uint64) (uint64, error)
}

// Runner competes for one lease on behalf of one candidate. It drives a [Machine] from an event loop with a timer, and
// sends the machine's reads and writes to a [Bucket]. Its methods are safe for concurrent use.
type Runner struct {
	bucket Bucket
	key    string
	cfg    Config
	notify func(Action)

	status   atomic.Pointer[Status]
	ctx      context.Context // the parent context of all requests
	cancel   context.CancelFunc
	requests sync.WaitGroup
	stop     sync.Once
	err      error // the result of Stop

	loop     *loop.Loop // owns the fields below
	m        *Machine
	timer    *time.Timer
	released chan struct{} // closed when the release is confirmed; nil before Stop
}

// Event is a call of one of a [Machine]'s event methods, such as (*Machine).Want. Pass it to [Runner.Tell].
type Event func(m *Machine, now time.Time)

// Run starts a Runner for the lease that is stored under key in b.
//
// The Runner calls notify for each Begin, End, HandOver and Keep action, in order and from one goroutine. notify must
// not block. When it is called, [Runner.Status] already reflects the action.
func Run(b Bucket, key string, cfg Config, notify func(Action)) *Runner {
	r := &Runner{bucket: b, key: key, cfg: cfg, notify: notify, loop: loop.New(), m: New(cfg, rand.Int64N, time.Now())}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.status.Store(&Status{})
	r.timer = time.AfterFunc(time.Hour, func() { r.Tell((*Machine).Tick) })
	return r
}

// Tell queues an event, such as (*Machine).Want, for the runner's state machine.
func (r *Runner) Tell(e Event) {
	r.loop.Post(func() {
		e(r.m, time.Now())
		r.runActions()
	})
}

// Stop releases the lease, and waits until the release is confirmed and the runner has shut down. If ctx ends while a
// release is still unconfirmed, Stop returns [ErrNotReleased]. No job may be in flight when Stop is called. Further
// calls return the same result.
func (r *Runner) Stop(ctx context.Context) error {
	r.stop.Do(func() {
		released := make(chan struct{})
		r.loop.Post(func() { r.released = released })
		r.Tell((*Machine).Unwant)
		select {
		case <-released:
		case <-ctx.Done():
		}
		r.cancel()
		r.loop.Close()
		if !r.m.Quiet() {
			r.err = ErrNotReleased
		}
		r.timer.Stop()
		r.requests.Wait()
	})
	return r.err
}

// Abandon stops the runner without releasing the lease, which then expires as after a crash. A later call of Stop does
// nothing.
func (r *Runner) Abandon() {
	r.stop.Do(func() {
		r.cancel()
		r.loop.Close()
		r.timer.Stop()
		r.requests.Wait()
	})
}

// Held returns the fencing token of the lease, or 0 if this candidate does not hold it. Jobs may be delivered and
// settled before the time until, which each confirmed renewal extends. Held takes no lock, so call it immediately
// before each use of the lease.
func (r *Runner) Held() (fence uint64, until time.Time) {
	s := r.status.Load()
	return s.Fence, s.Until
}

// Status returns the latest known state of the lease, for display.
func (r *Runner) Status() Status { return *r.status.Load() }

// Watched passes the runner an update of the lease record from the bucket's watch.
func (r *Runner) Watched(e Entry) {
	r.Tell(func(m *Machine, now time.Time) { m.Stored(now, 0, decodeEntry(e)) })
}

// runActions publishes the machine's status, performs its pending actions and resets the timer. The status comes first,
// so that deliveries stop before a release is sent.
func (r *Runner) runActions() {
	if s := r.m.Status(); s != *r.status.Load() {
		r.status.Store(&s)
	}
	for _, a := range r.m.Actions() {
		switch a.Kind {
		case Read:
			r.requests.Go(func() { r.read(a.Request) })
		case Write:
			r.requests.Go(func() { r.write(a) })
		default:
			r.notify(a)
		}
	}
	if at := r.m.Deadline(); !at.IsZero() {
		r.timer.Reset(time.Until(at))
	}
	if r.released != nil && r.m.Quiet() {
		close(r.released)
		r.released = nil
	}
}

// requestContext returns the context for one bucket request. It lasts twice as long as the machine's request timeout,
// because the machine can still use a late response.
func (r *Runner) requestContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(r.ctx, 2*r.cfg.requestTimeout())
}

// write performs the compare-and-set of a Write action, and reports the outcome to the machine.
func (r *Runner) write(a Action) {
	ctx, cancel := r.requestContext()
	defer cancel()
	revision, err := r.bucket.Swap(ctx, r.key, a.Record.encode(), a.Expected)
	r.Tell(func(m *Machine, now time.Time) {
		if err != nil {
			m.NotStored(now, a.Request)
			return
		}
		m.Stored(now, a.Request, Seen{revision, a.Record})
	})
}

// read fetches the lease record, and reports it to the machine under the request's number.
func (r *Runner) read(number uint64) {
	ctx, cancel := r.requestContext()
	defer cancel()
	e, err := r.bucket.Read(ctx, r.key)
	if errors.Is(err, wire.ErrStreamMissing) {
		err = ErrGone
	}
	r.Tell(func(m *Machine, now time.Time) { m.ReadDone(now, number, decodeEntry(e), err) })
}

func decodeEntry(e Entry) Seen { return Seen{e.Revision, decode(e.Value)} }
