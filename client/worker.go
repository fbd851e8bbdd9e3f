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

	minBackoff = 50 * time.Millisecond // after a failed request; doubles up to maxBackoff
	maxBackoff = 500 * time.Millisecond

	idleWait      = 200 * time.Millisecond // for a message, where Work ends when nothing waits
	hangUpTimeout = 2 * time.Second        // for the answer to the last pull
	flushTimeout  = 10 * time.Second       // for telling the last results, while the agent confirms none
)

// job is a message in this worker's hands: from its delivery until the agent has confirmed what became of it.
type job struct {
	*api.Delivery
	ctx          context.Context // of its handler
	cancel       context.CancelCauseFunc
	running      bool        // its handler has not returned
	revoked      string      // why; "" while the job is this worker's
	ignoreAck    bool        // an ack must not count: the handler was told to stop, and the agent may not know that
	extendedAt   time.Time   // when its lease began last
	timeoutTimer *time.Timer // watches its time limit; nil without one
	report       report
	result       api.Settlement // written by the handler's goroutine before it sends the job to returned
	backoff      time.Duration  // before the result is told again
	sendAlone    bool           // the agent refused a list with this result, so it travels by itself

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
	remaining    int           // messages that it may still take
	untilEmpty   bool
	abandonAfter time.Duration
	log          *slog.Logger
	handlerCtx   context.Context // of handlers
	pullCtx      context.Context // ends when no more is to be taken

	inbox    chan func()   // written by requests and the session; read by run
	returned chan *job     // whose handlers have returned
	done     chan struct{} // closed when nobody reads inbox any more
	calls    sync.WaitGroup

	session          *Session // nil while there is none
	maxPerPull       int      // of one pull
	held             map[string]*job
	running          int       // handlers
	lastStart        time.Time // when the last handlers began
	pending          []*job    // whose results are to be told
	pendingSince     time.Time
	settleBytes      int       // bytes of text in the settle requests under way
	pullsInFlight    int       // pulls under way
	requested        int       // messages, by them
	pullAt           time.Time // not before
	pullBackoff      time.Duration
	extendAt         time.Time
	extendPeriod     time.Duration     // between extensions
	agentDown        bool              // the agent does not answer
	sessions         int               // opened so far
	warnedOfLimit    bool              // the capsule's concurrency was logged
	warnedOfRefusal  bool              // a refusal of newer settlement fields was logged
	abandoned        map[*job]bool     // still counted in running
	earlyRevocations map[string]string // revocations that may have overtaken the answer to a pull
	stopping         bool
	err              error
}

func newWorker(ctx context.Context, c *Client, capsule string, concurrency int, handler Handler) *worker {
	return &worker{
		client: c, capsule: capsule, concurrency: concurrency, handler: handler, remaining: math.MaxInt, log: slog.Default(),
		handlerCtx: context.WithoutCancel(ctx), abandonAfter: defaultAbandonAfter, abandoned: map[*job]bool{}, earlyRevocations: map[string]string{},
		maxPerPull: min(max((concurrency-1)/pullShares+1, minPull), maxPull),
		inbox:      make(chan func()), returned: make(chan *job, min(concurrency, maxPull)), done: make(chan struct{}), held: map[string]*job{},
	}
}

// post has run call f. It does nothing when run has ended.
func (w *worker) post(f func()) {
	select {
	case w.inbox <- f:
	case <-w.done:
	}
}

// request runs call on a goroutine of its own, and then the function that it returns in the loop.
func (w *worker) request(call func() func()) {
	w.calls.Go(func() { w.post(call()) })
}

func (w *worker) run(ctx context.Context) error {
	pullCtx, stop := context.WithCancel(ctx)
	w.pullCtx = pullCtx
	requests, abandon := context.WithCancel(w.handlerCtx)
	pulls, abandonPull := context.WithCancel(requests)
	defer w.calls.Wait()
	defer abandon()
	defer abandonPull()
	defer close(w.done)
	defer stop()
	w.calls.Go(func() { w.keepSession(requests) })

	var giveUp <-chan time.Time
	var unsettled int // when giveUp was set
	stopped := pullCtx.Done()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		timer.Reset(w.step(pulls, requests, time.Now()))
		if w.err != nil || w.remaining == 0 {
			stop()
		}
		if w.stopping && w.running == len(w.abandoned) {
			if len(w.held) == len(w.abandoned) && w.pullsInFlight == 0 {
				return w.err
			}
			if giveUp == nil || len(w.held) < unsettled {
				giveUp, unsettled = time.After(flushTimeout), len(w.held)
			}
		}
		select {
		case f := <-w.inbox:
			f()
		case j := <-w.returned:
			w.finishJob(j)
			for range len(w.returned) {
				w.finishJob(<-w.returned)
			}
		case <-timer.C:
		case <-stopped:
			stopped, w.stopping = nil, true
			w.announceStop(requests)
			defer time.AfterFunc(hangUpTimeout, abandonPull).Stop()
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
	lingerUntil := w.lastStart.Add(linger) // what still runs then is not about to finish
	if w.running == 0 {
		lingerUntil = now
	}
	for !w.stopping && w.session != nil && due(w.pullAt) {
		free := min(w.concurrency-w.running, w.remaining) - w.requested
		another := free >= max(w.maxPerPull, minPull) && w.pullsInFlight < maxPulls && !w.untilEmpty
		if free == 0 || !another && (w.pullsInFlight > 0 || !due(lingerUntil)) {
			break
		}
		w.pull(pulls, min(free, w.maxPerPull))
	}
	for len(w.pending) > 0 && w.settleBytes < maxSettleBytesInFlight && (w.stopping && w.running == 0 || due(w.pendingSince.Add(linger))) {
		w.sendResults(ctx)
	}
	if len(w.held) > 0 && due(w.extendAt) {
		w.extendLeases(ctx, now, w.extendPeriod/2)
		next = min(next, w.extendPeriod)
	}
	return next
}

// pull asks for n messages, and sends the open results with it.
func (w *worker) pull(ctx context.Context, n int) {
	jobs, session := w.takePending(), w.session
	w.pullsInFlight++
	w.requested += n
	r := PullRequest{Capsule: w.capsule, Max: n, Lease: w.lease, Session: session.ID, Slots: min(w.concurrency, api.MaxSlots), Settle: settlementsOf(jobs)}
	idle := w.untilEmpty && len(w.held) == len(w.abandoned) // what is in hand may come back, and there is no other pull
	switch {
	case idle: // without a wait, the agent answers only when it knows what waits
	case w.untilEmpty:
		r.Wait = idleWait
	default:
		r.Wait = pullWait
	}
	w.request(func() func() {
		got, err := w.client.pullUntil(ctx, w.pullCtx, r)
		return func() {
			w.pullsInFlight--
			w.requested -= n
			if err == nil {
				w.recordAgentResult(nil)
				w.handleSettleResults(jobs, got.SettleFailed)
				w.warnOfCapsuleLimit(got)
				w.startHandlers(got.Deliveries)
				switch {
				case !idle || len(got.Deliveries) > 0:
				case got.Draining:
					w.pullAt = time.Now().Add(idleWait)
				default:
					w.remaining = 0
				}
				return
			}
			if w.pullCtx.Err() != nil { // the agent refuses a pull that was hung up on, whatever it carried
				w.retryResults(jobs)
				return
			}
			if w.resend(jobs, err) {
				return
			}
			if e := (*api.Error)(nil); errors.As(err, &e) && e.Code == api.CodeUnknownSession {
				session.Close() // another one will be opened
				return
			}
			if errors.Is(err, ErrAnswerTooLarge) && n > 1 {
				w.maxPerPull = n / 2
				return
			}
			w.recordAgentResult(err)
			w.pullBackoff = nextBackoff(w.pullBackoff)
			w.pullAt = time.Now().Add(jitter(w.pullBackoff))
		}
	})
}

// warnOfCapsuleLimit warns, once, that the capsule keeps handlers of this worker idle.
func (w *worker) warnOfCapsuleLimit(got *PullResult) {
	if w.warnedOfLimit || got.Concurrency == 0 || !got.Limited && got.Concurrency >= w.concurrency {
		return
	}
	w.warnedOfLimit = true
	w.log.Warn("client: the capsule limits how many jobs all its workers run at once; raise capsules[].concurrency in the agent's configuration",
		"capsule", w.capsule, "capsule_concurrency", got.Concurrency, "worker_concurrency", w.concurrency)
}

// startHandlers has the handlers of deliveries run.
func (w *worker) startHandlers(ds []api.Delivery) {
	w.pullBackoff = 0
	w.remaining -= len(ds)
	if len(ds) == 0 {
		return
	}
	now := time.Now()
	w.lastStart = now
	w.extendPeriod = max(ds[0].Deadline.Sub(now)/extensionsPerLease, time.Millisecond)
	if at := now.Add(w.extendPeriod); len(w.held) == 0 || at.Before(w.extendAt) {
		w.extendAt = at
	}
	b := &batch{waiting: make(chan *job, len(ds))}
	for i := range ds {
		ctx, cancel := context.WithCancelCause(w.handlerCtx)
		j := &job{Delivery: &ds[i], ctx: ctx, cancel: cancel, running: true, extendedAt: now}
		j.report.worker = w
		w.watchTimeout(j)
		w.held[j.Token] = j
		w.running++
		if reason, ok := w.earlyRevocations[j.Token]; ok {
			w.revoke(j.Token, reason)
		}
		b.waiting <- j
	}
	close(b.waiting)
	go w.runBatch(b)
}

// batch is the messages of one answer.
type batch struct {
	waiting chan *job   // for a goroutine
	standby atomic.Bool // one is about to take the next
}

// runBatch runs handlers of b until none waits. While it runs one, another goroutine stands by for the next. So all can run at the same
// time, but quick ones do not need a goroutine each.
func (w *worker) runBatch(b *batch) {
	b.standby.Store(false)
	for j := range b.waiting {
		if len(b.waiting) > 0 && !b.standby.Swap(true) {
			go w.runBatch(b)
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
		case <-w.done: // it was abandoned
		}
	}()
	m := newMessage(j.Delivery)
	j.DataBase64 = nil // it would keep the whole answer in memory
	m.report = &j.report
	err = w.handler(j.ctx, m)
}

// recordAgentResult notes whether the agent answers, and logs each change once. An error that no waiting mends ends the worker.
func (w *worker) recordAgentResult(err error) {
	switch {
	case w.pullCtx.Err() != nil:
		return // the worker itself has ended its pulls
	case err == nil && w.agentDown:
		w.log.Info("client: the agent answers again")
	case err == nil:
	case !IsRetryable(err):
		w.err = err
	case !w.agentDown:
		w.log.Warn("client: the agent does not answer, trying again", "error", err)
	}
	w.agentDown = err != nil
}

func nextBackoff(pause time.Duration) time.Duration { return min(max(2*pause, minBackoff), maxBackoff) }

// jitter keeps the workers of one agent from all coming back in the same moment.
func jitter(pause time.Duration) time.Duration { return pause/2 + rand.N(pause/2+1) }
