package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	pullWait           = 30 * time.Second
	extensionsPerLease = 3
	// A pull asks for a share of the handlers, so that several are under way and the round trip to a distant leader is hidden. Below
	// minPull a pull would cost more than its messages. maxPull messages of 1 MiB still fit into MaxAnswer.
	minPull    = 64
	maxPull    = 224
	pullShares = 4
	maxPulls   = 16
	// linger is how long a request waits for handlers that are about to finish, so that many quick messages cost one request.
	linger = time.Millisecond

	pauseFirst = 50 * time.Millisecond // after a failed request; doubles up to pauseMost
	pauseMost  = 500 * time.Millisecond

	idleWait    = 200 * time.Millisecond // for a message, where Work ends when nothing waits
	hangUpLimit = 2 * time.Second        // for the answer to the last pull
	flushLimit  = 10 * time.Second       // for telling the last results, while the agent confirms none
)

// job is a message in this worker's hands: from its delivery until the agent has confirmed what became of it.
type job struct {
	*api.Delivery
	ctx      context.Context // of its handler
	cancel   context.CancelCauseFunc
	running  bool        // its handler has not returned
	revoked  string      // why; "" while the job is this worker's
	void     bool        // an ack must not count: the handler was told to stop, and the agent may not know that
	extended time.Time   // when its lease began last
	limit    *time.Timer // watches its time limit; nil without one
	report   report
	result   api.Settlement // written by the handler's goroutine before it sends the job to returned
	pause    time.Duration  // before the result is told again
	alone    bool           // the agent refused a list with this result, so it travels by itself

	progressed bool // its progress has changed since it was last sent
	noProgress bool // the agent refuses progress
}

// worker is one call of Work. One goroutine, that of run, owns its fields; others send it functions to call.
//
//	session ──► pull ──► handler, handler, … ──► result: with the next pull, or at once while a pull waits
//	                        └── every third of the lease: extend
type worker struct {
	client       *Client
	capsule      string
	concurrency  int
	handler      Handler
	middleware   []Middleware
	lease        time.Duration // as asked for; 0 is the capsule's
	left         int           // messages that it may still take
	untilEmpty   bool
	abandonAfter time.Duration
	log          *slog.Logger
	working      context.Context // of handlers
	taking       context.Context // ends when no more is to be taken

	inbox    chan func()   // written by requests and the session; read by run
	returned chan *job     // whose handlers have returned
	over     chan struct{} // closed when nobody reads inbox any more
	calls    sync.WaitGroup

	session   *Session // nil while there is none
	most      int      // of one pull
	held      map[string]*job
	running   int       // handlers
	began     time.Time // when the last handlers began
	open      []*job    // whose results are to be told
	openSince time.Time
	telling   int       // bytes of text in the settle requests under way
	waits     int       // pulls under way
	asked     int       // messages, by them
	pullAt    time.Time // not before
	pause     time.Duration
	extendAt  time.Time
	period    time.Duration     // between extensions
	away      bool              // the agent does not answer
	sessions  int               // opened so far
	limited   bool              // the capsule's concurrency was logged
	degraded  bool              // a refusal of newer settlement fields was logged
	abandoned map[*job]bool     // still counted in running
	early     map[string]string // revocations that may have overtaken the answer to a pull
	stopping  bool
	err       error
}

func newWorker(ctx context.Context, c *Client, capsule string, concurrency int, handler Handler) *worker {
	return &worker{
		client: c, capsule: capsule, concurrency: concurrency, handler: handler, left: math.MaxInt, log: slog.Default(),
		working: context.WithoutCancel(ctx), abandonAfter: defaultAbandonAfter, abandoned: map[*job]bool{}, early: map[string]string{},
		most:  min(max((concurrency-1)/pullShares+1, minPull), maxPull),
		inbox: make(chan func()), returned: make(chan *job, min(concurrency, maxPull)), over: make(chan struct{}), held: map[string]*job{},
	}
}

// post has run call f. It does nothing when run has ended.
func (w *worker) post(f func()) {
	select {
	case w.inbox <- f:
	case <-w.over:
	}
}

// request runs call on a goroutine of its own, and then the function that it returns in the loop.
func (w *worker) request(call func() func()) {
	w.calls.Go(func() { w.post(call()) })
}

func (w *worker) run(ctx context.Context) error {
	taking, stop := context.WithCancel(ctx)
	w.taking = taking
	requests, abandon := context.WithCancel(w.working)
	pulls, abandonPull := context.WithCancel(requests)
	defer w.calls.Wait()
	defer abandon()
	defer abandonPull()
	defer close(w.over)
	defer stop()
	w.calls.Go(func() { w.keepSession(requests) })

	var giveUp <-chan time.Time
	var untold int // when giveUp was set
	stopped := taking.Done()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		timer.Reset(w.step(pulls, requests, time.Now()))
		if w.err != nil || w.left == 0 {
			stop()
		}
		if w.stopping && w.running == len(w.abandoned) {
			if len(w.held) == len(w.abandoned) && w.waits == 0 {
				return w.err
			}
			if giveUp == nil || len(w.held) < untold {
				giveUp, untold = time.After(flushLimit), len(w.held)
			}
		}
		select {
		case f := <-w.inbox:
			f()
		case j := <-w.returned:
			w.finished(j)
			for range len(w.returned) {
				w.finished(<-w.returned)
			}
		case <-timer.C:
		case <-stopped:
			stopped, w.stopping = nil, true
			w.announceStop(requests)
			defer time.AfterFunc(hangUpLimit, abandonPull).Stop()
		case <-giveUp:
			return errors.Join(w.err, fmt.Errorf("%w: %d", ErrUntold, len(w.held)-len(w.abandoned)))
		}
	}
}

// step starts the requests that are due, and returns the time until the next one.
func (w *worker) step(pulls, ctx context.Context, now time.Time) time.Duration {
	next := time.Hour
	due := func(at time.Time) bool {
		wait := at.Sub(now)
		if wait > 0 {
			next = min(next, wait)
		}
		return wait <= 0
	}
	quick := w.began.Add(linger) // what still runs then is not about to finish
	if w.running == 0 {
		quick = now
	}
	for !w.stopping && w.session != nil && due(w.pullAt) {
		free := min(w.concurrency-w.running, w.left) - w.asked
		another := free >= max(w.most, minPull) && w.waits < maxPulls && !w.untilEmpty
		if free == 0 || !another && (w.waits > 0 || !due(quick)) {
			break
		}
		w.pull(pulls, min(free, w.most))
	}
	for len(w.open) > 0 && w.telling < maxTelling && (w.stopping && w.running == 0 || due(w.openSince.Add(linger))) {
		w.tell(ctx)
	}
	if len(w.held) > 0 && due(w.extendAt) {
		w.extend(ctx, now, w.period/2)
		next = min(next, w.period)
	}
	return next
}

// pull asks for n messages, and sends the open results with it.
func (w *worker) pull(ctx context.Context, n int) {
	told, session := w.takeOpen(), w.session
	w.waits++
	w.asked += n
	r := PullRequest{Capsule: w.capsule, Max: n, Lease: w.lease, Session: session.ID, Slots: min(w.concurrency, api.MaxSlots), Settle: results(told)}
	idle := w.untilEmpty && len(w.held) == len(w.abandoned) // what is in hand may come back, and there is no other pull
	switch {
	case idle: // without a wait, the agent answers only when it knows what waits
	case w.untilEmpty:
		r.Wait = idleWait
	default:
		r.Wait = pullWait
	}
	w.request(func() func() {
		got, err := w.client.pullUntil(ctx, w.taking, r)
		return func() {
			w.waits--
			w.asked -= n
			if err == nil {
				w.answered(nil)
				w.told(told, got.SettleFailed)
				w.noteLimit(got)
				w.start(got.Deliveries)
				switch {
				case !idle || len(got.Deliveries) > 0:
				case got.Draining:
					w.pullAt = time.Now().Add(idleWait)
				default:
					w.left = 0
				}
				return
			}
			if w.taking.Err() != nil { // the agent refuses a pull that was hung up on, whatever it carried
				w.tellAgain(told)
				return
			}
			if w.resend(told, err) {
				return
			}
			if e := (*api.Error)(nil); errors.As(err, &e) && e.Code == api.CodeUnknownSession {
				session.Close() // another one will be opened
				return
			}
			if errors.Is(err, ErrAnswerTooLarge) && n > 1 {
				w.most = n / 2
				return
			}
			w.answered(err)
			w.pause = longer(w.pause)
			w.pullAt = time.Now().Add(jitter(w.pause))
		}
	})
}

// noteLimit warns, once, that the capsule keeps handlers of this worker idle.
func (w *worker) noteLimit(got *PullResult) {
	if w.limited || got.Concurrency == 0 || !got.Limited && got.Concurrency >= w.concurrency {
		return
	}
	w.limited = true
	w.log.Warn("client: the capsule limits how many jobs all its workers run at once; raise capsules[].concurrency in the agent's configuration",
		"capsule", w.capsule, "capsule_concurrency", got.Concurrency, "worker_concurrency", w.concurrency)
}

// start has the handlers of deliveries run.
func (w *worker) start(ds []api.Delivery) {
	w.pause = 0
	w.left -= len(ds)
	if len(ds) == 0 {
		return
	}
	now := time.Now()
	w.began = now
	w.period = max(ds[0].Deadline.Sub(now)/extensionsPerLease, time.Millisecond)
	if at := now.Add(w.period); len(w.held) == 0 || at.Before(w.extendAt) {
		w.extendAt = at
	}
	b := &batch{waiting: make(chan *job, len(ds))}
	for i := range ds {
		ctx, cancel := context.WithCancelCause(w.working)
		j := &job{Delivery: &ds[i], ctx: ctx, cancel: cancel, running: true, extended: now}
		j.report.worker = w
		w.watchLimit(j)
		w.held[j.Token] = j
		w.running++
		if reason, ok := w.early[j.Token]; ok {
			w.revoke(j.Token, reason)
		}
		b.waiting <- j
	}
	close(b.waiting)
	go w.work(b)
}

// batch is the messages of one answer.
type batch struct {
	waiting chan *job   // for a goroutine
	standby atomic.Bool // one is about to take the next
}

// work runs handlers of b until none waits. While it runs one, another goroutine stands by for the next. So all can run at the same
// time, but quick ones do not need a goroutine each.
func (w *worker) work(b *batch) {
	b.standby.Store(false)
	for j := range b.waiting {
		if len(b.waiting) > 0 && !b.standby.Swap(true) {
			go w.work(b)
		}
		w.handle(j)
	}
}

// errExited is the error of a handler that called runtime.Goexit, as the FailNow of a test does.
var errExited = errors.New("the handler ended its goroutine")

// handle runs the handler of j.
func (w *worker) handle(j *job) {
	err := errExited
	defer func() {
		if p := recover(); p != nil {
			err = panicError(p)
			w.log.Error("client: a handler panicked", "queue", j.Queue, "seq", j.Seq, "panic", p, "stack", string(debug.Stack()))
		}
		j.result = settlementOf(j.Token, err)
		j.report.addTo(&j.result)
		select {
		case w.returned <- j:
		case <-w.over: // it was abandoned
		}
	}()
	m := delivered(j.Delivery)
	j.DataBase64 = nil // it would keep the whole answer in memory
	m.report = &j.report
	err = w.handler(j.ctx, m)
}

// answered notes whether the agent answers, and logs each change once. An error that no waiting mends ends the worker.
func (w *worker) answered(err error) {
	switch {
	case w.taking.Err() != nil:
		return // the worker itself has ended its pulls
	case err == nil && w.away:
		w.log.Info("client: the agent answers again")
	case err == nil:
	case !IsRetryable(err):
		w.err = err
	case !w.away:
		w.log.Warn("client: the agent does not answer, trying again", "error", err)
	}
	w.away = err != nil
}

func longer(pause time.Duration) time.Duration { return min(max(2*pause, pauseFirst), pauseMost) }

// jitter keeps the workers of one agent from all coming back in the same moment.
func jitter(pause time.Duration) time.Duration { return pause/2 + rand.N(pause/2+1) }
