package client

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Reject returns an error that sends the message to the dead letters now, with err as the reason. For what no further attempt
// can mend. It may be wrapped; nil is a rejection without a reason.
func Reject(err error) error { return &resultError{err: err, result: api.Reject} }

// RetryAfter returns an error that has the message tried again after d, instead of the queue's backoff. d below 0 is 0, and
// more than a year is a year. It uses an attempt, so the job is a dead letter after max_attempts: to wait out a rate
// limit, use Snooze. It may be wrapped, and err may be nil.
func RetryAfter(d time.Duration, err error) error {
	return &resultError{err: err, result: api.Nack, delay: boundedDelay(d)}
}

// Snooze returns an error that has the job delivered again after d without using an attempt. d is bounded as in RetryAfter, and
// the job's TTL still applies. It may be wrapped, and err may be nil. An agent too old to know snoozes gets a RetryAfter.
func Snooze(d time.Duration, err error) error {
	return &resultError{err: err, result: api.Snooze, delay: boundedDelay(d)}
}

// SnoozeKey is Snooze for the job's whole tenant: none of its jobs starts in this queue for d, on any agent. Return it when a
// provider answers 429 for that tenant.
func SnoozeKey(d time.Duration, err error) error {
	return &resultError{err: err, result: api.Snooze, delay: boundedDelay(d), scope: api.ScopeKey}
}

// SnoozeQueue is Snooze for the whole queue: no job of any tenant starts for d. Return it when a quota that all tenants share is used up.
// An agent too old to know it gets a SnoozeKey.
func SnoozeQueue(d time.Duration, err error) error {
	return &resultError{err: err, result: api.Snooze, delay: boundedDelay(d), scope: api.ScopeQueue}
}

func boundedDelay(d time.Duration) string {
	const year = 365 * 24 * time.Hour // what the agent takes
	return min(max(d, 0), year).String()
}

// resultError is an error of a handler that says more than that it failed.
type resultError struct {
	err    error
	result api.Result
	delay  string
	scope  string
}

func (v *resultError) Unwrap() error { return v.err }

func (v *resultError) Error() string {
	switch {
	case v.err != nil:
		return v.err.Error()
	case v.result == api.Reject:
		return "rejected"
	}
	return "to be tried again after " + v.delay
}

// maxReason is how much of a reason the agent keeps, in bytes.
const maxReason = 4 << 10

// panicError describes a panic with the frames that led to it. Call it from the deferred function that recovered.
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

// packagePrefix begins the name of every function of this package.
var packagePrefix = reflect.TypeFor[resultError]().PkgPath() + "."

// settlementOf returns the settlement of a message whose handler returned err.
func settlementOf(token string, err error) (s api.Settlement) {
	s = api.Settlement{Token: token, Result: api.Ack}
	if err == nil {
		return s
	}
	// The methods of an error are the handler's code too. Those of a nil pointer usually panic.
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
		s.Result, s.Delay, s.Scope = v.result, v.delay, v.scope
	}
	return s
}
