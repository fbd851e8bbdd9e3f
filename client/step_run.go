package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/url"
	"runtime"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
)

// giveWayInterval is the least time between two questions whether a job should give way.
const giveWayInterval = time.Second

// stepRun tracks the steps in one run of a job's handler, and decides how they change the handler's result. It is safe
// for concurrent use.
type stepRun struct {
	agent     stepAgent       // zero in a Message that was created outside Work
	stopping  context.Context // ends when the worker is stopping; nil outside Work
	timeoutAt time.Time       // zero without a time limit

	reading sync.Mutex // lets one branch read the stored steps for all; guards readAt and readErr
	readAt  time.Time  // when the latest read began; zero before the first
	readErr error

	mu         sync.Mutex
	stored     map[stepName]json.RawMessage // the steps and outcomes that have been read
	timeouts   map[stepName]time.Duration   // of the waits under way that have asked the agent
	turns      turns
	waiting    int               // the calls of WaitFor that are under way
	names      map[stepName]bool // the names that this run has used
	active     int               // the calls of Step and Sleep that are under way
	sleeping   int               // those of them that are in waitForBranches
	branched   bool              // the latest call overlapped another, or came from another goroutine than the handler's
	changed    chan struct{}     // closed and replaced by noteChangeLocked
	changedAt  time.Time
	worked     bool            // this run has called the function of a step
	progressed bool            // this run has stored a step
	ending     bool            // the handler has returned, and result is waiting for its steps
	closed     bool            // the job's result is decided, so no step may begin
	askAt      time.Time       // the earliest time to ask whether to give way; zero means never
	giveWay    bool            // the leader has said yes
	advice     api.PauseReason // why ShouldGiveWay has returned true
	pause      error           // the pause that ends first
	pauseKind  api.PauseReason // the reason for that pause
	wakeAt     time.Time       // when that pause ends; zero unless it is a sleep or a wait
	stepErrors []error         // what the steps' functions returned before any pause
	unanswered error           // a step's error beside a waiting sleep, until a further call shows that the handler has gone on
	failure    error           // a step's error that takes precedence over the pause
	fatal      error           // ends the attempt, whatever the handler returns
}

// newStepRuns guards the creation of a stepRun for a Message that was created outside Work.
var newStepRuns sync.Mutex

func stepRunOf(m *Message) *stepRun {
	newStepRuns.Lock()
	defer newStepRuns.Unlock()
	if m.steps == nil {
		m.steps = &stepRun{}
	}
	return m.steps
}

// stepName identifies a step or a wait within a run. A signal may have the same name as a step.
type stepName struct {
	name   string
	signal bool
}

// begin registers a call of Step, or else of a timer: Sleep or WaitFor. Unless it returns an error, the caller must call end.
func (r *stepRun) begin(ctx context.Context, id stepName, timer bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch name := id.name; {
	case r.fatal != nil:
	case ctx.Value(r) != nil || r.active > 0 && isCalledFrom("callStep"):
		r.fatal = fmt.Errorf("client: step %q is nested in another step: call it after that step has returned", name)
	case r.pause != nil:
		return r.pause
	case r.closed:
		return fmt.Errorf("client: step %q cannot begin, because the job's handler has returned", name)
	case len(name) > api.MaxStepName:
		r.fatal = Reject(fmt.Errorf("client: the name of step %.64q has %d bytes, but the limit is %d", name, len(name), api.MaxStepName))
	case name == "" || !utf8.ValidString(name):
		r.fatal = fmt.Errorf("client: the step name %q is not valid: use non-empty UTF-8 text", name)
	case r.names[id]:
		r.fatal = fmt.Errorf("client: step %q was already used in this run: give each step its own name", name)
	}
	if r.fatal != nil {
		return r.fatal
	}
	if r.names == nil {
		r.names = map[stepName]bool{}
	}
	r.names[id] = true
	r.turns.enter(id, timer)
	r.branched = r.active > 0 || !isCalledFrom("callHandler")
	r.unanswered = nil
	r.active++
	if id.signal {
		r.waiting++
	}
	return nil
}

func (r *stepRun) end(id stepName) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active--
	if id.signal {
		r.waiting--
		delete(r.timeouts, id)
	}
	delete(r.turns.underWay, id)
	if r.names[id] { // otherwise the name may be used again
		r.turns.leave(id)
	}
	r.noteChangeLocked()
}

// noteChangeLocked wakes the sleeps and result, which wait for the calls that are under way.
func (r *stepRun) noteChangeLocked() {
	if r.changed != nil {
		close(r.changed)
	}
	r.changed, r.changedAt = make(chan struct{}), time.Now()
}

// awaitChangeLocked releases the mutex until a call ends or begins to wait, ctx ends, or the given time has passed.
func (r *stepRun) awaitChangeLocked(ctx context.Context, wait time.Duration) {
	if r.changed == nil {
		r.changed = make(chan struct{})
	}
	changed := r.changed
	r.mu.Unlock()
	defer r.mu.Lock()
	select {
	case <-changed:
	case <-ctx.Done():
	case <-time.After(wait):
	}
}

// earlier returns the JSON that the run has read for a step or a wait, or nil. The first call reads them all.
func (r *stepRun) earlier(id stepName) (json.RawMessage, error) {
	r.reading.Lock()
	defer r.reading.Unlock()
	if r.isUnderWork() && r.readAt.IsZero() {
		r.readErr = r.readSteps()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stored[id], r.readErr
}

// readSteps reads the job's steps, and wakes the waits that now have an outcome. The caller must hold reading.
func (r *stepRun) readSteps() error {
	r.readAt = time.Now()
	steps, err := r.agent.read()
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stored = make(map[stepName]json.RawMessage, len(steps))
	for _, step := range steps {
		r.stored[stepName{name: step.Name, signal: step.Signal}] = step.Value
	}
	r.turns.learn(steps)
	r.noteChangeLocked()
	return nil
}

// valueOf returns the stored JSON of a step. If the job has no such step, it first stores what compute returns.
// The cost is read after that call, and is nil for a step without one.
func (r *stepRun) valueOf(name string, cost *int64, check lossCheck, compute func() (any, error)) (json.RawMessage, error) {
	stored, err := r.earlier(stepName{name: name})
	if err != nil {
		return nil, r.abort(stepError(name, err))
	}
	if stored != nil {
		return stored, nil
	}
	value, err := compute()
	if err != nil {
		return nil, err
	}
	text, err := encodeStep(name, value, check)
	if err != nil {
		return nil, r.abort(err)
	}
	if !r.isUnderWork() {
		return text, nil
	}
	r.mu.Lock()
	r.turns.addStep(stepName{name: name}, place{time.Now(), math.MaxInt})
	r.mu.Unlock()
	stored, err = r.agent.put(name, text, cost)
	if err != nil {
		return nil, r.abort(stepError(name, err))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progressed = true
	return stored, nil
}

// execute calls the function of a new step, unless the job must pause first or has been revoked.
func (r *stepRun) execute(ctx context.Context, name string, cost *int64, f func(context.Context) (any, error)) (any, error) {
	r.mu.Lock()
	mayGiveWay := r.progressed // otherwise a job could lose its slot again and again without any progress
	r.mu.Unlock()
	switch {
	case r.isStopping():
		return nil, r.freeSlot(api.PauseStopping, fmt.Sprintf("before step %q, because its worker is stopping", name))
	case mayGiveWay && r.leaderWantsSlot(ctx):
		return nil, r.freeSlot(api.PauseGiveWay, fmt.Sprintf("before step %q, to give way to another job", name))
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case cost != nil:
		if err := r.charge(name, *cost); err != nil {
			return nil, err
		}
	}
	r.mu.Lock()
	r.worked = true
	r.mu.Unlock()
	value, err := callStep(context.WithValue(ctx, r, name), f)
	if err == nil {
		return value, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.pause == nil:
		r.stepErrors = append(r.stepErrors, err)
		if r.sleeping > 0 && !errors.Is(ctx.Err(), context.Canceled) {
			r.unanswered = err
		}
	case r.failure == nil && !errors.Is(ctx.Err(), context.Canceled): // an errgroup cancels its other steps at a pause
		r.failure = err
	}
	return nil, err
}

// charge pays the declared cost of a new step, or pauses the job.
func (r *stepRun) charge(name string, cost int64) error {
	if err := checkStepCost(name, cost); err != nil {
		return r.abort(err)
	}
	if !r.isUnderWork() {
		return nil
	}
	var answer api.Charged
	if err := r.agent.ask(fmt.Sprintf("/steps/%s/charge?cost=%d", url.PathEscape(name), cost), &answer); err != nil {
		return r.abort(stepError(name, err))
	}
	if !answer.Charged {
		return r.freeSlot(api.PauseBudget, fmt.Sprintf("before step %q, until the budget allows its cost", name))
	}
	return nil
}

// callStep calls f. Its stack frame shows that the goroutine is running a step's function. That reveals a nested step
// that was given the handler's context instead of the outer step's.
func callStep(ctx context.Context, f func(context.Context) (any, error)) (any, error) { return f(ctx) }

// callHandler calls handler. Its stack frame tells the handler's own goroutine from those that the handler starts.
func callHandler(ctx context.Context, m *Message, handler Handler) error { return handler(ctx, m) }

// isCalledFrom reports whether the named function of this package is on this goroutine's stack.
func isCalledFrom(function string) bool {
	callers := make([]uintptr, 256)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if frame.Function == packagePrefix+function {
			return true
		}
	}
	return false
}

// isUnderWork reports whether a worker runs the job. Otherwise there is no agent to store its steps.
func (r *stepRun) isUnderWork() bool { return r.agent.client != nil }

func (r *stepRun) isStopping() bool { return r.isUnderWork() && r.stopping.Err() != nil }

// leaderWantsSlot reports whether the leader has told the job to give way. It asks the leader if a question is due.
func (r *stepRun) leaderWantsSlot(ctx context.Context) bool {
	r.mu.Lock()
	now := time.Now()
	due := !r.giveWay && !r.askAt.IsZero() && !now.Before(r.askAt)
	if due {
		r.askAt = now.Add(giveWayInterval)
	}
	r.mu.Unlock()
	yes := due && r.agent.askGiveWay(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.giveWay = r.giveWay || yes
	return r.giveWay
}

// adviseGivingWay reports whether the handler should free its slot, and remembers the reason for markPause.
func (r *stepRun) adviseGivingWay(ctx context.Context) bool {
	var advice api.PauseReason
	switch {
	case r.isStopping():
		advice = api.PauseStopping
	case r.leaderWantsSlot(ctx):
		advice = api.PauseGiveWay
	default:
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.advice = advice
	return true
}

// freeSlot pauses the job without a delay, and returns the error that says so.
func (r *stepRun) freeSlot(kind api.PauseReason, why string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pauseLocked(kind, time.Time{}, why)
}

// pauseLocked records that the job must pause, and returns the error that says so. Of several pauses, the shortest counts.
// A sleep beside a wait for a signal counts as such a wait, so that the signal still wakes the job.
func (r *stepRun) pauseLocked(kind api.PauseReason, wakeAt time.Time, why string) error {
	wakeable := kind == api.PauseSignal || r.pauseKind == api.PauseSignal
	if r.pause == nil || wakeAt.Before(r.wakeAt) {
		r.pause, r.pauseKind, r.wakeAt = fmt.Errorf("%w %s", ErrPaused, why), kind, wakeAt
	}
	if wakeable && r.pauseKind == api.PauseSleep {
		r.pauseKind = api.PauseSignal
	}
	return r.pause
}

// markPause marks the run's settlement s as a pause, if the steps have paused the job or the handler has followed the
// advice of ShouldGiveWay. paused is what result has returned.
func (r *stepRun) markPause(s *api.Settlement, paused bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case paused:
		s.Pause, s.NoWork = r.pauseKind, !r.wakeAt.IsZero() && !r.worked
	case s.Result == api.Snooze && s.Scope == "" && s.Delay == boundedDelay(0):
		s.Pause = r.advice
	}
}

// abort records that err ends the attempt, and returns it. The first such error counts, unless a later one rejects the
// job.
func (r *stepRun) abort(err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, rejects := errors.AsType[*resultError](err); rejects || r.fatal == nil {
		r.fatal = err
	}
	return err
}

// withStepResult wraps the handler inside all middleware, so that middleware sees a pause or a step's failure even if
// the handler has swallowed or replaced it.
func withStepResult(handler Handler) Handler {
	return func(ctx context.Context, m *Message) error {
		err := callHandler(ctx, m, handler)
		if m.steps == nil { // a middleware has made its own Message
			return err
		}
		m.steps.noteHandlerError(err)
		_, err = m.steps.result(err, false)
		return err
	}
}

// noteHandlerError lets err take precedence over a pause if it comes from a step. A step can fail just before a parallel
// one pauses, and only the handler's result shows that it has not dealt with that error.
func (r *stepRun) noteHandlerError(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.ContainsFunc(r.stepErrors, func(failed error) bool { return errors.Is(err, failed) }) {
		r.failure = err
	}
}

// result waits for the steps that are under way, and returns what counts in place of the handler's error err. If final
// is true, no further step may begin.
func (r *stepRun) result(err error, final bool) (paused bool, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = r.closed || final
	if r.active > 0 {
		r.ending = true
		r.noteChangeLocked()
	}
	for r.active > 0 {
		changed := r.changed
		r.mu.Unlock()
		<-changed
		r.mu.Lock()
	}
	r.ending = false
	switch {
	case r.fatal != nil || r.pause == nil:
		return false, cmp.Or(r.fatal, err)
	case r.failure != nil || r.unanswered != nil:
		return false, cmp.Or(r.failure, r.unanswered)
	}
	return true, Snooze(time.Until(r.wakeAt), r.pause)
}
