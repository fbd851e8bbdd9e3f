package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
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
	agent    stepAgent       // zero in a Message that was created outside Work
	stopping context.Context // ends when the worker is stopping; nil outside Work

	readOnce sync.Once
	stored   map[string]json.RawMessage // the steps of earlier runs; set by readOnce
	readErr  error

	mu         sync.Mutex
	names      map[string]bool // the names that this run has used
	active     int             // the calls of Step and Sleep that are under way
	idle       chan struct{}   // closed when active falls to 0
	progressed bool            // this run has stored a step
	closed     bool            // the job's result is decided, so no step may begin
	askAt      time.Time       // the earliest time to ask whether to give way; zero means never
	giveWay    bool            // the leader has said yes
	pause      error           // the pause that ends first
	wakeAt     time.Time       // when that pause ends
	stepErrors []error         // what the steps' functions returned before any pause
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

// begin registers a call of Step or Sleep. Unless it returns an error, the caller must call end.
func (r *stepRun) begin(ctx context.Context, name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.fatal != nil:
	case ctx.Value(r) != nil || r.active > 0 && isInsideStep():
		r.fatal = fmt.Errorf("client: step %q is nested in another step: call it after that step has returned", name)
	case r.pause != nil:
		return r.pause
	case r.closed:
		return fmt.Errorf("client: step %q cannot begin, because the job's handler has returned", name)
	case len(name) > api.MaxStepName:
		r.fatal = Reject(fmt.Errorf("client: the name of step %.64q has %d bytes, but the limit is %d", name, len(name), api.MaxStepName))
	case name == "" || !utf8.ValidString(name):
		r.fatal = fmt.Errorf("client: the step name %q is not valid: use non-empty UTF-8 text", name)
	case r.names[name]:
		r.fatal = fmt.Errorf("client: step %q was already used in this run: give each step its own name", name)
	}
	if r.fatal != nil {
		return r.fatal
	}
	if r.names == nil {
		r.names = map[string]bool{}
	}
	r.names[name] = true
	if r.active == 0 {
		r.idle = make(chan struct{})
	}
	r.active++
	return nil
}

func (r *stepRun) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active--
	if r.active == 0 {
		close(r.idle)
	}
}

// valueOf returns the stored JSON of a step. If the job has no such step, it first stores what compute returns.
func (r *stepRun) valueOf(name string, compute func() (any, error)) (json.RawMessage, error) {
	if r.isUnderWork() {
		r.readOnce.Do(func() { r.stored, r.readErr = r.agent.read() })
	}
	if r.readErr != nil {
		return nil, r.abort(stepError(name, r.readErr))
	}
	if stored, ok := r.stored[name]; ok {
		return stored, nil
	}
	value, err := compute()
	if err != nil {
		return nil, err
	}
	text, err := encodeStep(name, value)
	if err != nil {
		return nil, r.abort(err)
	}
	if !r.isUnderWork() {
		return text, nil
	}
	stored, err := r.agent.put(name, text)
	if err != nil {
		return nil, r.abort(stepError(name, err))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progressed = true
	return stored, nil
}

// execute calls the function of a new step, unless the job must pause first or has been revoked.
func (r *stepRun) execute(ctx context.Context, name string, f func(context.Context) (any, error)) (any, error) {
	r.mu.Lock()
	mayGiveWay := r.progressed // otherwise a job could lose its slot again and again without any progress
	r.mu.Unlock()
	switch {
	case r.isStopping():
		return nil, r.pauseUntil(time.Now(), fmt.Sprintf("before step %q, because its worker is stopping", name))
	case mayGiveWay && r.leaderWantsSlot(ctx):
		return nil, r.pauseUntil(time.Now(), fmt.Sprintf("before step %q, to give way to another job", name))
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	}
	value, err := callStep(context.WithValue(ctx, r, name), f)
	if err == nil {
		return value, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.pause == nil:
		r.stepErrors = append(r.stepErrors, err)
	case r.failure == nil && !errors.Is(ctx.Err(), context.Canceled): // an errgroup cancels its other steps at a pause
		r.failure = err
	}
	return nil, err
}

// callStep calls f. Its stack frame tells isInsideStep that the goroutine is running a step's function.
func callStep(ctx context.Context, f func(context.Context) (any, error)) (any, error) { return f(ctx) }

// isInsideStep reports whether this goroutine is running a step's function. It detects a nested step that was given the
// handler's context instead of the outer step's.
func isInsideStep() bool {
	callers := make([]uintptr, 256)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if frame.Function == packagePrefix+"callStep" {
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

// pauseUntil records that the job must pause, and returns the error that says so. Of several pauses, the shortest counts.
func (r *stepRun) pauseUntil(wakeAt time.Time, why string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pause == nil || wakeAt.Before(r.wakeAt) {
		r.pause, r.wakeAt = fmt.Errorf("%w %s", ErrPaused, why), wakeAt
	}
	return r.pause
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
		err := handler(ctx, m)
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
	for r.active > 0 {
		idle := r.idle
		r.mu.Unlock()
		<-idle
		r.mu.Lock()
	}
	switch {
	case r.fatal != nil || r.pause == nil:
		return false, cmp.Or(r.fatal, err)
	case r.failure != nil:
		return false, r.failure
	}
	return true, Snooze(time.Until(r.wakeAt), r.pause)
}
