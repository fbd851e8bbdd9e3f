package client

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// Middleware tells a handler's decision from a failure with [errors.Is] and these errors. To make such a decision, a
// handler returns the result of [Reject] or [Snooze], and not the error itself.
var (
	// ErrRejected matches the errors of [Reject], and those of a payload, a signal or a step that the client rejects.
	ErrRejected = errors.New("client: the job was rejected")

	// ErrSnoozed matches the errors of [Snooze], [SnoozeKey] and [SnoozeQueue], and a pause as middleware sees it.
	ErrSnoozed = errors.New("client: the job was snoozed")
)

// Reject returns a handler error that sends the job to the dead letters at once, with err as the reason. Use it when a
// retry cannot succeed. The returned error may be wrapped, and err may be nil.
func Reject(err error) error { return &resultError{err: err, result: api.Reject} }

// rejectInvalid is like Reject, for a value that does not fit its type. A newer worker may be able to read it.
func rejectInvalid(err error) error {
	return &resultError{err: err, result: api.Reject, cause: api.CauseInvalidPayload}
}

// RetryAfter returns a handler error that retries the job after d instead of after the queue's backoff. d is clamped to
// the range from 0 to ten years. The returned error may be wrapped, and err may be nil.
//
// The failure counts towards max_attempts, after which the job becomes a dead letter. To wait for a rate limit, use
// Snooze.
func RetryAfter(d time.Duration, err error) error {
	return &resultError{err: err, result: api.Nack, delay: boundedDelay(d)}
}

// Snooze returns a handler error that postpones the job by d without using an attempt. d is clamped as in RetryAfter,
// and the job's TTL still applies. The returned error may be wrapped, and err may be nil.
func Snooze(d time.Duration, err error) error {
	return &resultError{err: err, result: api.Snooze, delay: boundedDelay(d)}
}

// SnoozeKey is like Snooze, but postpones the job's whole tenant. None of the tenant's jobs in this queue starts for d,
// on any agent. Return it when a provider responds with 429 for that tenant.
func SnoozeKey(d time.Duration, err error) error {
	return &resultError{err: err, result: api.Snooze, delay: boundedDelay(d), scope: api.ScopeKey}
}

// SnoozeQueue is like Snooze, but postpones the whole queue, so no job of any tenant starts for d. Return it when a
// quota that all tenants share is used up.
func SnoozeQueue(d time.Duration, err error) error {
	return &resultError{err: err, result: api.Snooze, delay: boundedDelay(d), scope: api.ScopeQueue}
}

// boundedDelay clamps d to the range that the agent accepts, and formats it for a settlement.
func boundedDelay(d time.Duration) string {
	return min(max(d, 0), parse.Horizon).String()
}

// resultError is the error type of Reject, RetryAfter and the Snooze functions. It tells the worker how to settle the
// job.
type resultError struct {
	err    error
	result api.Result
	delay  string
	scope  string
	cause  api.Cause
}

func (v *resultError) Unwrap() error { return v.err }

// Is matches ErrRejected or ErrSnoozed, by the result.
func (v *resultError) Is(target error) bool {
	return v.result == api.Reject && target == ErrRejected || v.result == api.Snooze && target == ErrSnoozed
}

func (v *resultError) Error() string {
	switch {
	case v.err != nil:
		return v.err.Error()
	case v.result == api.Reject:
		return "rejected"
	}
	return "to be tried again after " + v.delay
}

// maxReason is how many bytes of a job's error message the agent keeps.
const maxReason = 4 << 10

// panicError converts a recovered panic value to an error with a stack trace. The trace omits the frames of the runtime
// and of this package. Call it from the deferred function that recovered.
func panicError(value any) error {
	var text strings.Builder
	fmt.Fprintf(&text, "panic: %.*s", maxReason*3/4, fmt.Sprint(value))
	callers := make([]uintptr, 64)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if !strings.HasPrefix(frame.Function, "runtime.") && !strings.HasPrefix(frame.Function, packagePrefix) {
			fmt.Fprintf(&text, "\n    at %s (%s:%d)", frame.Function, frame.File, frame.Line)
		}
	}
	return errors.New(text.String())
}

// packagePrefix is the prefix of this package's function names in stack traces.
var packagePrefix = reflect.TypeFor[resultError]().PkgPath() + "."

// settlementOf converts a handler's return value to the settlement for the agent. nil gives an ack, and an error gives
// a nack unless it wraps a resultError.
func settlementOf(token string, err error) (s api.Settlement) {
	s = api.Settlement{Token: token, Result: api.Ack}
	if err == nil {
		return s
	}
	// The error's methods are application code and can panic, as they usually do on a nil pointer.
	defer func() {
		if recover() != nil {
			s = api.Settlement{Token: token, Result: api.Nack, Reason: fmt.Sprintf("an error of type %T whose methods panic", err)}
		}
	}()
	s.Result, s.Reason = api.Nack, err.Error()
	if len(s.Reason) > maxReason {
		s.Reason = s.Reason[:maxReason]
	}
	s.Reason = strings.ToValidUTF8(s.Reason, "\uFFFD")
	if v := (*resultError)(nil); errors.As(err, &v) {
		s.Result, s.Delay, s.Scope, s.Cause = v.result, v.delay, v.scope, v.cause
	} else if errors.Is(err, ErrUnknownKind) {
		s.Cause = api.CauseUnknownKind
	}
	return s
}
