package wire

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/rights"
)

// NATS does not reply to a request that the agent has no permission to send. It reports the violation asynchronously on
// the connection, so the caller would wait until its timeout. The code in this file fails such calls as soon as the
// violation is reported.

// NotPermittedError means that NATS denied the agent permission to publish or subscribe to a subject. The request had
// no effect. It wraps [ErrUnavailable] and [nats.ErrPermissionViolation].
type NotPermittedError struct {
	Direction rights.Direction
	Subject   string            // the subject that the agent used
	Missing   rights.Permission // the permission to grant; zero if the agent needs none for Subject
	Optional  bool              // the agent can work without it; see [Wire.Optional]
}

// Error returns the same message as [NotPermittedError.Sentence].
func (e *NotPermittedError) Error() string { return e.Sentence() }

// Sentence returns a message for the operator that names the missing permission and says how to grant it.
func (e *NotPermittedError) Sentence() string {
	words := map[rights.Direction]string{rights.Publish: "publish to", rights.Subscribe: "subscribe to"}
	s := fmt.Sprintf("permissions violation: NATS does not let this identity %s %q", words[e.Direction], e.Subject)
	if e.Missing.Subject == "" {
		return s
	}
	if e.Missing.For != "" {
		s += " (" + e.Missing.For + ")"
	}
	s += ": allow it"
	if e.Missing.Subject != e.Subject {
		s += fmt.Sprintf(" to %s %q", words[e.Direction], e.Missing.Subject)
	}
	if e.Missing.Setup {
		return s + `; "fairlead permissions --setup" lists the permissions for creating streams. An agent that runs with --no-setup does not need those permissions`
	}
	return s + "; \"fairlead permissions\" lists the permissions that an agent needs"
}

// Unwrap makes errors.Is true for ErrUnavailable and nats.ErrPermissionViolation.
func (e *NotPermittedError) Unwrap() []error {
	return []error{ErrUnavailable, nats.ErrPermissionViolation}
}

const (
	// maxDenials limits how many permission denials the Wire remembers.
	maxDenials = 256
	// denialTTL is how long a denial is reported as current. The agent retries a denied operation sooner than that.
	denialTTL = time.Minute
	// denialGrace is how long a request still waits for its reply after its subject was denied. The denial may concern
	// a later request, if the permission was revoked between the two.
	denialGrace = 500 * time.Millisecond
)

// pendingCall is a blocking call in progress. Wire.Deny cancels it if NATS denies permission for its subject.
type pendingCall struct {
	subject string
	cancel  context.CancelCauseFunc
}

// denial records a permission that the server denied, and the last time it did so.
type denial struct {
	err  *NotPermittedError
	last time.Time
}

// violationPattern extracts the operation and the subject from the server's "permissions violation" error.
var violationPattern = regexp.MustCompile(`(?i)permissions violation for (publish|subscription)(?: with reply of "[^"]*")? to "([^"]+)"`)

// Deny handles an asynchronous error of the connection. If err is a permission violation, Deny records it, fails the
// calls that are waiting on the denied subject, and returns the details. Otherwise it returns nil.
func (w *Wire) Deny(err error) *NotPermittedError {
	if !errors.Is(err, nats.ErrPermissionViolation) {
		return nil
	}
	match := violationPattern.FindStringSubmatch(err.Error())
	if match == nil {
		return nil
	}
	refused := &NotPermittedError{Subject: w.NC.domain.Plain(match[2])}
	if strings.EqualFold(match[1], "subscription") {
		refused.Direction = rights.Subscribe
	}
	refused.Missing = w.permissionFor(refused.Direction, refused.Subject)
	if refused.Subject != match[2] {
		refused.Missing.Subject = w.NC.domain.Qualify(refused.Missing.Subject)
	}
	w.mu.Lock()
	refused.Optional = w.optional[optionalRight{refused.Direction, refused.Subject}] > 0
	known := slices.IndexFunc(w.denials, func(d denial) bool { return *d.err == *refused })
	switch {
	case refused.Optional:
	case known >= 0:
		w.denials[known].last = time.Now()
	case len(w.denials) < maxDenials:
		w.denials = append(w.denials, denial{refused, time.Now()})
	}
	for a := range w.pendingCalls { // order does not matter: the calls are independent
		if refused.Direction == rights.Publish && a.subject == refused.Subject {
			copied := *refused
			a.cancel(&copied)
		}
	}
	w.mu.Unlock()
	if refused.Direction == rights.Publish {
		w.Writes.handleDenial(refused)
	} else if inbox, ok := strings.CutSuffix(refused.Subject, "*"); ok && strings.HasPrefix(w.NC.Current().NewRespInbox(), inbox) {
		w.deniedInbox.Store(refused)
	}
	return refused
}

// Denied returns the recorded permission denial for publishing or subscribing to subject, or nil if there is none.
func (w *Wire) Denied(dir rights.Direction, subject string) *NotPermittedError {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, d := range w.denials {
		if d.err.Direction == dir && d.err.Subject == subject {
			copied := *d.err
			return &copied
		}
	}
	return nil
}

// Missing returns one message for each permission that the server has denied this agent within the last minute. A denied
// subscription for replies is listed until the connection ends, because nothing retries it.
func (w *Wire) Missing() (list []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	listed, inbox := map[string]bool{}, w.deniedInbox.Load()
	for _, d := range w.denials {
		key := d.err.Direction.String() + cmp.Or(d.err.Missing.Subject, d.err.Subject)
		lasting := inbox != nil && *d.err == *inbox
		if !lasting && time.Since(d.last) > denialTTL || listed[key] {
			continue // too old, or already listed
		}
		listed[key] = true
		list = append(list, d.err.Sentence())
	}
	return list
}

// Permitted runs a callback that sends a request to the given subject, and makes it fail at once if NATS denies
// permission for that subject. NATS does not reply to a denied request, so the callback would otherwise wait for its
// timeout. After a denial, Permitted cancels the callback's context and returns a [*NotPermittedError].
//
// If NATS has denied the subscription for replies, the call times out, and may have taken effect. Its error stays a
// timeout, because callers skip optional work that is denied, but its text names that permission.
func Permitted[T any](ctx context.Context, w *Wire, subject string, call func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	a := &pendingCall{subject, cancel}
	w.mu.Lock()
	if w.pendingCalls == nil {
		w.pendingCalls = map[*pendingCall]struct{}{}
	}
	w.pendingCalls[a] = struct{}{}
	w.mu.Unlock()
	v, err := call(ctx)
	w.mu.Lock()
	delete(w.pendingCalls, a)
	w.mu.Unlock()
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, nats.ErrPermissionViolation) {
		err = cause // a *NotPermittedError
	} else if denied := w.deniedInbox.Load(); denied != nil && errors.Is(err, context.DeadlineExceeded) {
		err = Explain(Translate(err), "%s", denied.Sentence())
	}
	return v, err
}

// Optional marks a permission as one that the caller can work without, so that [Wire.Missing] does not report it if
// NATS denies it. Call the returned function when the request has ended.
func (w *Wire) Optional(dir rights.Direction, subject string) (done func()) {
	key := optionalRight{dir, subject}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.optional == nil {
		w.optional = map[optionalRight]int{}
	}
	w.optional[key]++
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.optional[key]--
		if w.optional[key] == 0 {
			delete(w.optional, key)
		}
	}
}

type optionalRight struct {
	dir     rights.Direction
	subject string
}

// UpdateStream changes a stream's configuration. If ctx has a deadline, it retries unanswered requests until then.
func (w *Wire) UpdateStream(ctx context.Context, cfg jetstream.StreamConfig) (jetstream.Stream, error) {
	return w.streamCall(ctx, "$JS.API.STREAM.UPDATE."+cfg.Name, func(ctx context.Context) (jetstream.Stream, error) {
		return w.JS.UpdateStream(ctx, cfg)
	})
}
