package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/workhook"
)

const (
	pullWait           = 30 * time.Second
	extensionsPerLease = 3
	// briefPullWait replaces pullWait while the worker declares fewer slots than its concurrency. Only a new pull can
	// declare a slot again.
	briefPullWait = time.Second
	// Each pull asks for at most 1/pullShares of the worker's concurrency, so that several pulls overlap and hide the
	// round trip to a distant leader. That limit starts between minPull and maxPull. A smaller pull would cost more
	// than its jobs, and maxPull jobs of 1 MiB still fit into MaxAnswer.
	minPull    = 64
	maxPull    = 224
	pullShares = 4
	maxPulls   = 16
	// linger is how long the worker delays a request for handlers that are about to finish, so that many quick jobs
	// share one request.
	linger = time.Millisecond

	idleWait      = 200 * time.Millisecond // how long a pull waits for a job with UntilEmpty
	hangUpTimeout = 2 * time.Second        // how long a stopping worker waits for its last pulls
	flushTimeout  = 10 * time.Second       // how long a stopping worker waits while no result is confirmed
)

// job is the worker's state for one delivery. The worker keeps it until the agent has confirmed the job's result.
type job struct {
	*api.Delivery
	ctx          context.Context // the handler's context
	cancel       context.CancelCauseFunc
	running      bool        // the handler has not returned yet
	session      *Session    // the session that pulled it
	revoked      string      // why the job was revoked; "" if it was not
	timedOut     bool        // the handler has run past the job's time limit
	ignoreAck    bool        // the result becomes a nack: the handler was stopped, maybe without the agent's knowledge
	cutOff       bool        // the worker has revoked it at a stop, and sends no result; see cutOffJobs
	extendedAt   time.Time   // when the lease was granted or last extended
	timeoutTimer *time.Timer // enforces the time limit, or abandons the handler; nil if neither is due
	report       report
	steps        stepRun
	named        delivery       // what the handler's context says of the job
	result       api.Settlement // written by the handler's goroutine before it sends the job to returned
	panicked     bool           // the handler has panicked; written with result
	putOff       bool           // the failure uses no attempt, because of the queue's unknown_kind_grace; written with result
	unstarted    bool           // a supervised handler has not begun the job; written with result
	backoff      time.Duration  // the delay before the result is sent again
	sendAlone    bool           // the agent refused a batch with this result, so it is sent alone

	progressed bool // the progress has changed since it was last sent

	prefetched bool      // its pull has declared more slots than the worker has handlers
	giveBackAt time.Time // when it stops waiting for a handler
}

// worker holds the state of one call of Work. Only the event loop in run changes its fields. Other goroutines pass
// callbacks to that loop with post.
//
//	session ──► pull ──► handler, handler, … ──► result: with the next pull, or at once while a pull waits
//	                        └── every third of the lease: extend
type worker struct {
	client       *Client
	capsule      string
	concurrency  int
	handler      Handler
	middleware   []Middleware
	lease        time.Duration // the requested lease; 0 means the capsule's
	remaining    int           // how many more jobs the worker may pull
	untilEmpty   bool
	abandonAfter time.Duration
	log          *slog.Logger
	handlerCtx   context.Context // the parent of the handlers' contexts
	pullCtx      context.Context // ends when the worker stops pulling
	stopCtx      context.Context // ends when the worker is told to stop or fails, but not when it reaches its Limit

	supervisor workhook.Supervisor // nil in all workers but that of "fairlead work --url"
	allowedCtx context.Context     // ends with pullCtx, or when the supervisor forbids pulls
	hangUp     context.CancelFunc  // ends allowedCtx

	inbox    chan func()   // callbacks from requests, timers and the session; read by run
	returned chan *job     // jobs whose handlers have returned; read by run
	done     chan struct{} // closed when run stops reading inbox
	calls    sync.WaitGroup
	nextCall chan func() func() // sent by request; read by the idle goroutines of serveCalls
	starts   startQueue
	buffer   buffer

	session          *Session // nil while no session is open
	runningInSession int      // the running handlers whose jobs that session has pulled
	maxPerPull       int      // the most jobs that one pull requests
	held             map[string]*job
	running          int       // the number of running handlers
	lastStart        time.Time // when the latest handlers started
	lastEnd          time.Time // when the latest handler returned
	pending          []*job    // jobs whose results are waiting to be sent
	pendingSince     time.Time
	settleBytes      int // bytes of outputs and error messages in the settle requests in flight
	settleRequests   int // in flight
	pullsInFlight    int // includes those whose responses wait in sequence
	sequence         pullSequence
	requested        int       // the number of jobs that the pulls in flight have requested
	pullAt           time.Time // the earliest time for the next pull
	pullBackoff      time.Duration
	extendAt         time.Time
	extendPeriod     time.Duration // the time between lease extensions
	agentDown        bool          // the last request to the agent failed
	sessions         int           // the number of sessions opened so far
	warnedOfLimit    bool          // the capsule's concurrency limit was logged
	abandoned        map[*job]bool // abandoned handlers, which still count in running
	stacks           stackDump
	summaries        map[putOffKind]*summary
	graces           graces // the handlers' goroutines use it too
	empty            emptiness
	earlyRevocations map[string]string // reasons by token, for jobs whose pull response may still arrive
	stopping         bool
	agentDrained     bool // the agent of the latest session has announced its stop
	agentStopped     bool // no other agent has followed that one within restartWait
	toldToStop       bool // stopCtx has ended, so revoked handlers are abandoned
	err              error
}

func newWorker(ctx context.Context, c *Client, capsule string, concurrency int, handler Handler) *worker {
	return &worker{
		client: c, capsule: capsule, concurrency: concurrency, handler: handler, remaining: math.MaxInt, log: slog.Default(),
		handlerCtx: context.WithoutCancel(WithDelivery(ctx, "")), abandonAfter: defaultAbandonAfter, abandoned: map[*job]bool{}, earlyRevocations: map[string]string{},
		summaries:  map[putOffKind]*summary{},
		buffer:     buffer{running: map[string]int{}},
		supervisor: workhook.SupervisorOf(ctx),
		maxPerPull: min(max((concurrency-1)/pullShares+1, minPull), maxPull),
		nextCall:   make(chan func() func()),
		inbox:      make(chan func()), returned: make(chan *job, min(concurrency, maxPull)), done: make(chan struct{}), held: map[string]*job{},
	}
}

// post passes f to the worker's event loop, which calls it. If the loop has ended, f is dropped.
func (w *worker) post(f func()) {
	select {
	case w.inbox <- f:
	case <-w.done:
	}
}

// request runs call in another goroutine. It then runs the callback that call returns on the worker's event loop.
func (w *worker) request(call func() func()) {
	select {
	case w.nextCall <- call:
	default:
		w.calls.Go(w.serveCalls)
		w.nextCall <- call
	}
}

// serveCalls runs the calls of request, one after another, until the event loop ends. A new goroutine for each call would
// have to grow its stack each time.
func (w *worker) serveCalls() {
	for {
		select {
		case call := <-w.nextCall:
			w.post(call())
		case <-w.done:
			return
		}
	}
}

// run is the worker's event loop. It pulls and runs jobs until ctx ends, the job limit is reached or a permanent error
// occurs. It then waits for the handlers and sends their results before it returns.
func (w *worker) run(ctx context.Context) error {
	stopCtx, pauseJobs := context.WithCancel(ctx)
	defer pauseJobs()
	pullCtx, stop := context.WithCancel(stopCtx)
	w.stopCtx, w.pullCtx = stopCtx, pullCtx
	requests, abandon := context.WithCancel(w.handlerCtx)
	pulls, abandonPull := context.WithCancel(requests)
	defer w.calls.Wait()
	defer abandon()
	defer abandonPull()
	defer close(w.done)
	defer stop()
	defer w.endSummaries()
	w.calls.Go(func() { w.keepSession(requests) })
	w.startSupervisor(requests)

	var giveUp <-chan time.Time
	var unsettled int // the number of unsettled jobs when giveUp was set
	stopped, toldToStop := pullCtx.Done(), stopCtx.Done()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		timer.Reset(w.step(pulls, requests, time.Now()))
		if w.err != nil {
			pauseJobs() // this ends pullCtx too
		} else if w.hasReachedLimit() {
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
		case <-toldToStop:
			toldToStop = nil
			w.abandonRevokedLater()
			w.cutOffJobs()
		case <-giveUp:
			return errors.Join(w.err, fmt.Errorf("%w: %d", ErrUntold, len(w.held)-len(w.abandoned)))
		}
	}
}

// step starts the pulls, settle requests and lease extensions that are due. It returns how long the loop may sleep
// before the next one is due. Pulls use the context pulls, and the other requests use ctx.
func (w *worker) step(pulls, ctx context.Context, now time.Time) time.Duration {
	next := time.Hour
	due := func(at time.Time) bool {
		wait := at.Sub(now)
		if wait > 0 {
			next = min(next, wait)
		}
		return wait <= 0
	}
	if at := w.startWaiting(now); !at.IsZero() {
		due(at)
	}
	allowance, waiting := w.allowance(now), len(w.buffer.waiting)
	least, resultWait := w.batching(allowance)
	lingerUntil := w.lastStart.Add(linger) // handlers that still run by then are not about to finish
	if w.running == 0 {
		lingerUntil = now
	}
	for w.allowedCtx.Err() == nil && w.session != nil && !w.empty.checking && due(w.pullAt) {
		free := min(w.concurrency+allowance-w.running-waiting, w.remaining) - w.requested
		another := free >= max(w.maxPerPull, minPull) && w.pullsInFlight < maxPulls && !w.untilEmpty
		inSequence := w.pullsInFlight == 0 || w.mayOverlap(free)
		if free < least || !another && (!inSequence || !due(lingerUntil)) {
			break
		}
		// The large pulls of a large worker are open together even without a backlog, so they are not numbered.
		w.pull(pulls, min(free, w.maxPerPull), max(allowance, waiting), !w.untilEmpty && (w.pullsInFlight == 0 || !another))
	}
	for w.maySendResults() && (w.stopping && w.running == 0 || due(w.pendingSince.Add(resultWait))) {
		w.sendResults(ctx)
	}
	if len(w.held) > 0 && due(w.extendAt) {
		w.extendLeases(ctx, now, w.extendPeriod/2)
		next = min(next, w.extendPeriod)
	}
	return next
}

// pull starts a request for n jobs, which also carries the pending results. When the response arrives, the event loop
// starts the handlers. extra is how many slots it declares for jobs that wait for a handler.
func (w *worker) pull(ctx context.Context, n, extra int, numbered bool) {
	jobs, session, slots, allowed := w.takePending(), w.session, w.slots(), w.allowedCtx
	w.pullsInFlight++
	w.requested += n
	r := PullRequest{Capsule: w.capsule, Max: n, Lease: w.lease, Session: session.ID, Slots: min(slots+extra, api.MaxSlots), Settle: settlementsOf(jobs)}
	if w.buffer.perHandler > 0 {
		r.handlers = min(slots, r.Slots)
	}
	idle := w.untilEmpty && len(w.held) == len(w.abandoned) // no held job can return to the queue, and no other pull is in flight
	switch {
	case idle && w.empty.awaiting:
		r.Wait = briefPullWait
	case idle: // without a wait, the agent responds only once it knows whether jobs are waiting
	case w.untilEmpty:
		r.Wait = idleWait
	case extra > 0: // only a new pull can withdraw those slots
		r.Wait = prefetchWindow
	case slots < w.concurrency:
		r.Wait = briefPullWait
	default:
		r.Wait = pullWait
	}
	place := new(numberedPull)
	if numbered {
		place = w.sequence.add()
	}
	w.request(func() func() {
		got, overlap, err := w.client.pullUntil(ctx, allowed, r, place.number)
		handle := func() {
			w.pullsInFlight--
			w.requested -= n
			if err != nil {
				w.handlePullError(allowed, err, n, jobs, session)
				return
			}
			w.recordAgentResult(nil)
			w.handleSettleResults(jobs, got.SettleFailed)
			w.warnOfCapsuleLimit(got, slots)
			if session == w.session {
				w.buffer.noteInvitation(got.prefetch, session)
			}
			w.receive(got.Deliveries, session, extra > 0)
			w.updateEmptiness(got, idle && allowed.Err() == nil)
		}
		if !numbered {
			return handle
		}
		return func() {
			if w.sequence.invited = nil; overlap {
				w.sequence.invited = session
			}
			w.sequence.finish(place, err == nil && len(got.Deliveries) > 0, handle)
		}
	})
}

// updateEmptiness records what the response to a pull shows about the end of a drain. idle is true if that pull could find
// the queues empty.
func (w *worker) updateEmptiness(got *PullResult, idle bool) {
	switch {
	case !idle || len(got.Deliveries) > 0:
		w.empty = emptiness{}
	case got.Draining:
		w.pullAt, w.empty = time.Now().Add(idleWait), emptiness{}
	default:
		w.handleEmptyPull()
	}
}

// handlePullError handles the failure of a pull for n jobs, which has carried the results of these jobs. The pull was to
// hang up at the end of allowed.
func (w *worker) handlePullError(allowed context.Context, err error, n int, jobs []*job, session *Session) {
	w.empty = emptiness{}
	if allowed.Err() != nil { // the agent refuses a pull after a hang-up, whatever results it carries
		w.retryResults(jobs)
		return
	}
	if w.resend(jobs, err) {
		return
	}
	if e := (*api.Error)(nil); errors.As(err, &e) && e.Code == api.CodeUnknownSession {
		session.Close() // keepSession opens a new session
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

// slots returns how many jobs the open session can run at once. The agent knows nothing of the handlers that an earlier
// session has started, so each of them takes a slot away. The result is at least 1 while a handler is free.
func (w *worker) slots() int { return w.concurrency - (w.running - w.runningInSession) }

// warnOfCapsuleLimit logs a warning, once, if the capsule's concurrency limit keeps some of this worker's handlers
// idle. slots is what the pull has declared.
func (w *worker) warnOfCapsuleLimit(got *PullResult, slots int) {
	if w.warnedOfLimit || got.Concurrency == 0 || !got.Limited && got.Concurrency >= slots {
		return
	}
	w.warnedOfLimit = true
	w.log.Warn("client: the capsule limits how many jobs all its workers run at once; raise capsules[].concurrency in the agent's configuration",
		"capsule", w.capsule, "capsule_concurrency", got.Concurrency, "worker_concurrency", w.concurrency)
}

// receive registers the deliveries of one pull response, and starts their handlers. Once a session has invited the worker to
// prefetch, its jobs may have to wait for one.
func (w *worker) receive(ds []api.Delivery, session *Session, prefetched bool) {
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
	jobs := make([]*job, len(ds))
	for i := range ds {
		ctx, cancel := context.WithCancelCause(w.handlerCtx)
		j := &job{Delivery: &ds[i], ctx: ctx, cancel: cancel, session: session, extendedAt: now, prefetched: prefetched}
		j.report.worker = w
		j.named = delivery{token: j.Token, client: w.client, held: ctx, patience: w.longestOutage(), stopping: w.stopCtx}
		w.held[j.Token], jobs[i] = j, j
	}
	if prefetched || session == w.buffer.invitedIn {
		w.hold(jobs, now)
		return
	}
	for _, j := range jobs {
		w.markRunning(j)
		if reason, ok := w.earlyRevocations[j.Token]; ok {
			w.revoke(j.Token, reason)
		}
	}
	w.start(jobs)
}

// markRunning gives a handler's slot to j.
func (w *worker) markRunning(j *job) {
	j.running = true
	w.running++
	if j.session == w.session {
		w.runningInSession++
	}
	w.buffer.noteStart(j)
	w.watchTimeout(j)
}

// errExited is the error of a handler that called runtime.Goexit, as testing.T.FailNow does.
var errExited = errors.New("the handler ended its goroutine")

// handle calls the handler for j, and passes the job with its result back to the event loop. It converts a panic or
// runtime.Goexit to a failed attempt.
func (w *worker) handle(j *job) {
	err := errExited
	defer func() {
		p := recover()
		if j.panicked = p != nil; j.panicked {
			err = panicError(p)
		}
		paused, err := j.steps.result(err, true)
		j.result = settlementOf(j.Token, err)
		j.steps.markPause(&j.result, paused)
		j.report.addTo(&j.result)
		if err == nil {
			w.warnOfSkippedStep(j)
		}
		if j.panicked {
			w.log.Error("client: a handler panicked", append(j.failureFacts(), "panic", p, "stack", string(debug.Stack()))...)
		}
		j.putOff = w.graces.cover(w.client, j)
		select {
		case w.returned <- j:
		case <-w.done: // the worker has abandoned this handler and returned
		}
	}()
	m := newMessage(j.Delivery)
	j.DataBase64 = nil // this slice would keep the whole pull response in memory
	j.steps.agent = stepAgent{client: w.client, token: j.Token, held: j.ctx}
	j.steps.stopping, j.steps.askAt, j.steps.timeoutAt = w.stopCtx, j.GiveWayAt, j.TimeoutAt
	m.report, m.steps = &j.report, &j.steps
	if ctx := context.WithValue(j.ctx, deliveryKey{}, &j.named); w.supervisor == nil {
		err = w.handler(ctx, m)
	} else {
		err = w.callSupervised(ctx, j, m)
	}
	runtime.KeepAlive(j) // a stack trace shows only live arguments reliably; see stackDump.find
}

// recordAgentResult tracks whether the agent is reachable, given the error of the latest request, and logs each change
// once. An error that is not retryable stops the worker.
func (w *worker) recordAgentResult(err error) {
	switch {
	case w.pullCtx.Err() != nil:
		return // errors are expected once the worker has ended its pulls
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
