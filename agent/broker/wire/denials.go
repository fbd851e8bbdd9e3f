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

	"github.com/fairlead/fairlead/agent/broker/rights"
)

// NATS does not answer a request that the identity may not send: it says so apart from all requests, and whoever waits for
// the answer waits in vain. The calls here end as soon as the server has said it.

// NotPermittedError says that NATS refuses this identity something that an agent needs. Nothing was done. It wraps
// [ErrUnavailable] and NATS's own permission violation.
type NotPermittedError struct {
	Direction rights.Direction
	Subject   string            // as it was used
	Missing   rights.Permission // what has to be allowed; zero if nothing here needs the subject
	Optional  bool              // the agent does without it; see [Wire.Optional]
}

// Error implements error.
func (e *NotPermittedError) Error() string { return e.Sentence() }

// Sentence names the missing permission, and says how to grant it.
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
	// maxDenials bounds how many refusals of rights are remembered.
	maxDenials = 256
	// denialTTL is how long a refusal counts as one of now. What an agent does without a right it tries again sooner.
	denialTTL = time.Minute
	// denialGrace is how long a call whose right was refused still waits for its answer: the refusal may be of a later
	// call, where the right was taken away between the two.
	denialGrace = 500 * time.Millisecond
)

// pendingCall is a call under way on a subject.
type pendingCall struct {
	subject string
	cancel  context.CancelCauseFunc
}

// denial is a permission that the server has refused this identity.
type denial struct {
	err  *NotPermittedError
	last time.Time
}

// violationPattern matches the server's words.
var violationPattern = regexp.MustCompile(`(?i)permissions violation for (publish|subscription)(?: with reply of "[^"]*")? to "([^"]+)"`)

// Deny remembers that the server has refused this identity something, and ends the calls that wait for it. It returns nil
// for an error that is none of these.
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
	for a := range w.pendingCalls { // each by itself
		if refused.Direction == rights.Publish && a.subject == refused.Subject {
			copied := *refused
			a.cancel(&copied)
		}
	}
	w.mu.Unlock()
	if refused.Direction == rights.Publish {
		w.Writes.handleDenial(refused)
	}
	return refused
}

// Denied returns the server's latest refusal for a subject, or nil.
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

// Missing describes the permissions that the server has refused this agent within the last minute, one for each thing that
// it needs them for.
func (w *Wire) Missing() (list []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	listed := map[string]bool{}
	for _, d := range w.denials {
		key := d.err.Direction.String() + cmp.Or(d.err.Missing.Subject, d.err.Subject)
		if time.Since(d.last) > denialTTL || listed[key] {
			continue // one line says it
		}
		listed[key] = true
		list = append(list, d.err.Sentence())
	}
	return list
}

// Permitted makes a call on a subject. Its error is the server's words when this identity may not.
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
	}
	return v, err
}

// Optional says that the caller does without a right if the server refuses it, so [Wire.Missing] does not list that refusal. Call done
// when the request has ended.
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

// UpdateStream changes a stream.
func (w *Wire) UpdateStream(ctx context.Context, cfg jetstream.StreamConfig) (jetstream.Stream, error) {
	return w.streamCall(ctx, "$JS.API.STREAM.UPDATE."+cfg.Name, func(ctx context.Context) (jetstream.Stream, error) {
		return w.JS.UpdateStream(ctx, cfg)
	})
}
