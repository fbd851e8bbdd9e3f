package leases

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/broker/bucket"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/loop"
)

// ErrNotReleased says that a runner stopped before the release was confirmed. The tenure is over here; others may have to wait for the TTL.
var ErrNotReleased = errors.New("leases: stopped without a confirmed release")

// Bucket is what leases need of the coordination bucket. [bucket.Bucket] is one.
type Bucket interface {
	Read(ctx context.Context, key string) (bucket.Entry, error)
	Swap(ctx context.Context, key string, value []byte, revision uint64) (uint64, error)
}

// Runner runs one candidate for one lease: a loop that owns a [Machine], a timer, and requests to a [Bucket]. All its methods can be
// called from several goroutines.
type Runner struct {
	bucket Bucket
	key    string
	cfg    Config
	notify func(Action)

	status   atomic.Pointer[Status]
	ctx      context.Context // of all requests
	cancel   context.CancelFunc
	requests sync.WaitGroup
	stop     sync.Once
	err      error // of Stop

	loop     *loop.Loop // owns what follows
	m        *Machine
	timer    *time.Timer
	released chan struct{} // closed when the release is confirmed; nil before Stop
}

// Event is something that a machine is told.
type Event func(m *Machine, now time.Time)

// Run starts a candidate for the lease that is kept in a record of the bucket. tell is told of Begin, End, HandOver and Keep, in order, from
// one goroutine; it must not block. The status has changed already then.
func Run(b Bucket, key string, cfg Config, notify func(Action)) *Runner {
	r := &Runner{bucket: b, key: key, cfg: cfg, notify: notify, loop: loop.New(), m: New(cfg, rand.Int64N, time.Now())}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.status.Store(&Status{})
	r.timer = time.AfterFunc(time.Hour, func() { r.Tell((*Machine).Tick) })
	return r
}

// Tell tells the machine something that has happened, such as (*Machine).Want.
func (r *Runner) Tell(e Event) {
	r.loop.Post(func() {
		e(r.m, time.Now())
		r.runActions()
	})
}

// Stop ends a tenure, releases the lease and waits until everything is over, or ctx is: then it returns [ErrNotReleased], if there was
// something to release. Nothing may be in flight. It can be called again, with the same answer.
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

// Held returns the fence of the present tenure, and until when it lasts unless a renewal is confirmed before: until then messages may be
// handed out and settled. It takes no lock, and is to be asked as late as possible. The fence is 0 without a tenure.
func (r *Runner) Held() (fence uint64, until time.Time) {
	s := r.status.Load()
	return s.Fence, s.Until
}

// Status returns what is known, to be shown.
func (r *Runner) Status() Status { return *r.status.Load() }

// Watched says that the bucket's watch has shown the lease's record.
func (r *Runner) Watched(e bucket.Entry) {
	r.Tell(func(m *Machine, now time.Time) { m.Stored(now, 0, decodeEntry(e)) })
}

// runActions makes what the machine says come true, in the order that [Machine] asks for.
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

// requestContext returns the context of a request. An answer is worth having after the machine has asked again, too.
func (r *Runner) requestContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(r.ctx, 2*r.cfg.requestTimeout())
}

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

func (r *Runner) read(number uint64) {
	ctx, cancel := r.requestContext()
	defer cancel()
	e, err := r.bucket.Read(ctx, r.key)
	if errors.Is(err, wire.ErrStreamMissing) {
		err = ErrGone
	}
	r.Tell(func(m *Machine, now time.Time) { m.ReadDone(now, number, decodeEntry(e), err) })
}

func decodeEntry(e bucket.Entry) Seen { return Seen{e.Revision, decode(e.Value)} }
