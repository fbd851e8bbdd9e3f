package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// WaitFor returns the value of the job's signal with the given name. ok is false if the timeout, which is at most ten years,
// has passed without that signal. Until one of the two happens, the job pauses as in [Sleep], and WaitFor returns
// [ErrPaused]. The outcome is stored, so later runs get the same result. A signal that came before the call counts.
// A value that does not fit T rejects the job, because a retry would get the same value. During the queue's
// unknown_kind_grace, the agent puts that job off instead.
//
// Parallel waits and sleeps return in the order of their outcomes, among themselves and against steps. So a race has the same
// winner in every run.
//
// For a Message that was created outside Work, as in a test, the wait times out at once.
func WaitFor[T any](ctx context.Context, m *Message, name string, timeout time.Duration) (value T, ok bool, err error) {
	run, own := stepRunOf(m), newTurn(stepName{name: name, signal: true})
	if err := run.begin(ctx, own.id, true); err != nil {
		return value, false, err
	}
	defer run.end(own.id)
	for run.isUnderWork() {
		wait, err := run.stateOfWait(name, timeout)
		if err != nil {
			return value, false, run.abort(stepError(name, err))
		}
		if wait.TimedOut {
			return value, false, run.awaitTurn(ctx, own)
		}
		if wait.Value != nil {
			if err := run.awaitTurn(ctx, own); err != nil {
				return value, false, err
			}
			if err := json.Unmarshal(wait.Value, &value); err != nil {
				return value, false, run.abort(rejectInvalid(fmt.Errorf(
					"client: the value of the signal %q does not fit the type %T: %w; a stored signal cannot be replaced", name, value, withFieldName[T](wait.Value, err))))
			}
			return value, true, nil
		}
		if err := run.waitForBranches(ctx, api.PauseSignal, name, wait.Until); err != nil {
			return value, false, err
		}
	}
	return value, false, nil
}

// stateOfWait returns the outcome of a wait if it was read with the job's steps, and otherwise asks the agent.
func (r *stepRun) stateOfWait(name string, timeout time.Duration) (wait api.SignalWait, err error) {
	outcome, err := r.earlier(stepName{name: name, signal: true})
	switch {
	case err != nil:
		return wait, err
	case isNull(outcome):
		return api.SignalWait{TimedOut: true}, nil
	case outcome != nil:
		return api.SignalWait{Value: outcome}, nil
	}
	r.mu.Lock()
	if r.timeouts == nil {
		r.timeouts = map[stepName]time.Duration{}
	}
	r.timeouts[stepName{name: name, signal: true}] = timeout
	r.mu.Unlock()
	return r.askAboutWait(name, timeout)
}

func (r *stepRun) askAboutWait(name string, timeout time.Duration) (wait api.SignalWait, err error) {
	query := url.Values{"timeout": {max(timeout, 0).String()}}
	err = r.agent.ask("/signals/"+url.PathEscape(name)+"/wait?"+query.Encode(), &wait)
	return wait, err
}

// Signal sends a value, as JSON, to one unfinished job; see [WaitFor]. The value must not encode as null, and JSON must
// not change it, as in [JobDefinition.Publish]. An ID without a Key matches only a job without a tenant.
// The first value for a name wins, so repeat the call if its outcome is unknown.
func (c *Client) Signal(ctx context.Context, queue string, to JobRef, name string, value any) (*api.Signalled, error) {
	body, err := json.Marshal(value)
	if err == nil {
		err = checkPayload(reflect.ValueOf(value))
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("client: the value of the signal %q cannot be encoded as JSON: %w", name, err)
	case name == "":
		return nil, errors.New("client: the signal's name is empty")
	case to.AnyTenant:
		return nil, errAnyTenant
	}
	query := url.Values{"id": {to.ID}}
	if to.Seq != 0 {
		query.Set("seq", strconv.FormatUint(to.Seq, 10))
	}
	if to.Key != nil {
		query.Set("key", *to.Key)
	}
	path := queuePath(queue) + "/signals/" + url.PathEscape(name) + "?" + query.Encode()
	return call[api.Signalled](ctx, c, request{method: http.MethodPost, path: path, body: body, repeatable: true})
}

// Signal calls [Client.Signal] on the agent at FAIRLEAD_SOCKET, or at DefaultSocket.
func Signal(ctx context.Context, queue string, to JobRef, name string, value any) (*api.Signalled, error) {
	c, err := sharedClient()
	if err != nil {
		return nil, err
	}
	return c.Signal(ctx, queue, to, name, value)
}
