package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// ErrPaused matches the error that [Step] and [Sleep] return when the job must pause. The handler should return it.
// Whatever the handler returns, the worker waits for the steps that are under way, and then snoozes the job. That uses no
// attempt. Middleware should not report it as a failure.
//
// Two things take precedence over a pause: the error of a step that was under way, and an error that fails the attempt
// as [Step] describes.
var ErrPaused = errors.New("the job paused")

// Step runs f, stores its value under name, and returns the stored value. If an earlier run of the job has stored that
// name, Step returns that value and does not call f. The value is always decoded from its JSON, also in the first run.
// The queue needs the setting steps: true.
//
// Step returns an error from f as it is, and stores nothing. A step that is cut off runs again, so f must be safe to
// repeat. Several goroutines may run steps at once. Before a new step, Step returns [ErrPaused] if the worker is stopping
// or the job should give way. In a race against a [Sleep] or a [WaitFor], the same call returns first in every run.
//
// Handle an expected error inside f, and return the outcome as the step's value. If the handler falls back to another step
// instead, the next run calls f again, and both may then take effect:
//
//	paid, err := client.Step(ctx, m, "card", func(ctx context.Context) (bool, error) {
//		err := chargeCard(ctx)
//		if errors.Is(err, ErrDeclined) {
//			return false, nil
//		}
//		return true, err
//	})
//
// The attempt fails, whatever the handler returns, if a name is used twice in one run, if f calls Step or Sleep, or if
// the value cannot be encoded, stored or decoded. It fails before f runs if T is a struct without exported fields, or a
// pointer, slice or map of those. The job is rejected if it exceeds [api.MaxSteps], [api.MaxStepName],
// [api.MaxStepValue] or the queue's steps.max_bytes. It is also rejected if JSON would round an integer inside an
// interface, or change a string of binary data. Text with a cut character, or such a struct in a field or an interface, is
// stored as JSON changes it, with a warning. While the agent or NATS is unavailable, Step keeps trying until the job is
// revoked, even if ctx ends.
//
// For a Message that was created outside Work, as in a test, Step calls f and stores nothing.
func Step[T any](ctx context.Context, m *Message, name string, f func(context.Context) (T, error)) (T, error) {
	return step(ctx, m, name, nil, f)
}

// StepCost is the cost of a step whose value has the type T, in the units of the queue's budgets.
type StepCost[T any] struct {
	// Declared is charged just before the step runs. It stays charged if the step fails or is cut off.
	Declared int64
	// Used returns the actual cost, which replaces Declared when the step is stored. It may be nil.
	Used func(T) int64
}

// StepWithCost is like [Step], but a new step first pays its cost, on top of the job's own. If a budget does not allow
// that, StepWithCost returns [ErrPaused], and the job resumes in its tenant's turn. A stored step is never charged again.
//
// A cost must be between 0 and [api.MaxCost], or the attempt fails. If only the result of Used is invalid, the step is
// first stored with its declared cost, so that it does not run again.
func StepWithCost[T any](ctx context.Context, m *Message, name string, cost StepCost[T], f func(context.Context) (T, error)) (T, error) {
	return step(ctx, m, name, &cost, f)
}

func step[T any](ctx context.Context, m *Message, name string, cost *StepCost[T], f func(context.Context) (T, error)) (T, error) {
	var zero, value T
	var amount *int64 // the declared cost, and then the actual one
	if cost != nil {
		amount = new(cost.Declared)
	}
	run, own := stepRunOf(m), newTurn(stepName{name: name})
	if err := run.begin(ctx, own.id, false); err != nil {
		return zero, err
	}
	defer run.end(own.id)
	var invalidCost error
	stored, err := run.valueOf(name, amount, m.stepLossCheck(name), func() (any, error) {
		if err := checkType(reflect.TypeFor[T]()); err != nil {
			return nil, run.abort(fmt.Errorf("client: step %q did not run, because its value would be lost: %w", name, err))
		}
		return run.execute(ctx, name, amount, func(ctx context.Context) (any, error) {
			result, err := f(ctx)
			if err == nil && cost != nil && cost.Used != nil {
				used := cost.Used(result)
				if invalidCost = checkStepCost(name, used); invalidCost == nil {
					*amount = used
				}
			}
			return &result, err // a pointer, so that a MarshalJSON method with a pointer receiver is used
		})
	})
	if err != nil {
		return zero, err
	}
	if invalidCost != nil {
		return zero, run.abort(invalidCost)
	}
	if err := json.Unmarshal(stored, &value); err != nil {
		return zero, run.abort(fmt.Errorf("client: the stored value of step %q does not fit the type %T: %w", name, value, err))
	}
	if err := run.awaitRivals(ctx, own); err != nil {
		return zero, err
	}
	return value, nil
}

// stepLossCheck returns the check for the value of a step. It only warns of a change that leaves the value usable, because
// the step's work is done.
func (m *Message) stepLossCheck(name string) lossCheck {
	return lossCheck{hidden: m.warnOfHiddenFields, cut: func(change error) {
		m.warnOnce([2]string{m.Queue, m.Kind}, "client: a step's value is stored, but does not read back as it was", "queue", m.Queue, "kind", m.Kind, "step", name, "change", change)
	}}
}

func checkStepCost(name string, cost int64) error {
	if cost < 0 || cost > api.MaxCost {
		return fmt.Errorf("client: the cost %d of step %q is not valid: use a number from 0 to %d", cost, name, api.MaxCost)
	}
	return nil
}

// Sleep pauses the job for d, which is at most ten years. It stores the waking time as the step name, and returns
// [ErrPaused]. The job holds no slot while it sleeps. When the handler runs again after that time, Sleep returns nil.
// A stored sleep ignores d, and a negative d means no wait. The rules of [Step] apply.
//
// While other goroutines run steps, Sleep blocks, and returns nil if its time comes. It pauses the job once no step has
// been under way for up to a second. If ctx ends or the handler returns before then, Sleep returns another error, and the
// job does not pause.
//
// For a Message that was created outside Work, as in a test, Sleep does not pause.
func Sleep(ctx context.Context, m *Message, name string, d time.Duration) error {
	return SleepUntil(ctx, m, name, time.Now().Add(d))
}

// SleepUntil is like [Sleep], but takes the waking time. A time in the past means no wait.
func SleepUntil(ctx context.Context, m *Message, name string, wakeAt time.Time) error {
	return stepRunOf(m).sleep(ctx, name, wakeAt)
}

// ShouldGiveWay reports whether the job should free its slot, because the worker is stopping or the queue's leader has
// asked for it. It is for handlers with checkpoints of their own, which then save their state and return Snooze(0, nil).
// That snooze counts as a pause. ShouldGiveWay does not pause the job by itself.
//
// From m.GiveWayAt on, it asks the agent at most once a second, and waits up to two seconds for the response. No
// response means false.
func ShouldGiveWay(ctx context.Context, m *Message) bool {
	return stepRunOf(m).adviseGivingWay(ctx)
}

// encodeStep returns the value of a step as JSON. It rejects a value that is too large, because the agent may close
// the connection before such a request is complete. It also rejects a value that JSON would change, because the handler
// must not go on with it, and a retry would only repeat the step's work.
func encodeStep(name string, value any, check lossCheck) ([]byte, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false) // the escapes would count towards the limits
	if err := encoder.Encode(value); err != nil {
		return nil, fmt.Errorf("client: the value of step %q cannot be encoded as JSON: %w", name, err)
	}
	if loss := check.find(reflect.ValueOf(value)); loss != nil {
		return nil, Reject(fmt.Errorf("client: the value of step %q does not read back as it was: %w", name, loss))
	}
	text := bytes.TrimSpace(buffer.Bytes())
	if len(text) > api.MaxStepValue {
		return nil, Reject(fmt.Errorf("client: the value of step %q has %d bytes as JSON, but the limit is %d: store it elsewhere, and return its address", name, len(text), api.MaxStepValue))
	}
	return text, nil
}
