package socket

import (
	"encoding/json"
	"math"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// handleDrain starts draining the agent, and responds with 200 when the drain is complete. If the "wait" parameter
// elapses first, it responds with 202, and the drain continues.
func (x *exchange) handleDrain() (any, error) {
	timeout := x.query.duration("wait", 0, 24*time.Hour, math.MaxInt64)
	if x.query.err != nil {
		return nil, x.query.err
	}
	type state struct {
		State string `json:"state"` // draining | drained
	}
	// The drain continues if the client disconnects. This goroutine stops waiting for it when the server stops, along
	// with the agent.
	done := make(chan error, 1)
	x.work.Go(func() { done <- x.Agent.Drain(x.stopping) })
	select {
	case err := <-done:
		if err == nil {
			return state{"drained"}, nil
		}
		if x.stopping.Err() == nil {
			return nil, err
		}
	case <-time.After(timeout):
	case <-x.stopping.Done():
	case <-x.r.Context().Done():
	}
	x.writeJSON(http.StatusAccepted, state{"draining"})
	return nil, nil
}

// handleDashboardLink returns a new sign-in link for the dashboard.
func (x *exchange) handleDashboardLink() (any, error) { return x.Agent.DashboardLink() }

// requireFairShare rejects a request about a single tenant if the queue lacks the fair share setting that the request
// needs. The supported argument says whether the queue has that setting. The consequence argument is a phrase for the
// error message, which says what cannot be done.
func (x *exchange) requireFairShare(supported bool, consequence string) error {
	if x.key == nil || supported {
		return nil
	}
	return newError(api.CodeNeedsFairShare,
		"queue %s does not have fair_share, so %s: set fair_share: true on the queue, or apply the call to the whole queue", x.queue.Name, consequence)
}

// handlePause stops the delivery of jobs from a queue, or from one of its tenants.
func (x *exchange) handlePause() (any, error) {
	if err := x.requireFairShare(x.queue.KeysApart(), "a single tenant cannot be paused"); err != nil {
		return nil, err
	}
	ctx, err := x.contextWithReason()
	if err != nil {
		return nil, err
	}
	return x.Admin.Pause(ctx, x.queue.Name, x.key)
}

// handleResume lifts the pause of a queue or tenant. It does not require fair share, because a tenant may have been
// paused before fair share was turned off.
func (x *exchange) handleResume() (any, error) {
	return x.Admin.Resume(x.r.Context(), x.queue.Name, x.key)
}

// handleGetWeight returns the tenant's current weight.
func (x *exchange) handleGetWeight() (any, error) {
	return x.Admin.Weight(x.r.Context(), x.queue.Name, *x.key)
}

// handleSetWeight overrides the tenant's weight with the value in the request body.
func (x *exchange) handleSetWeight() (any, error) {
	const hint = `send {"weight":3}`
	var body struct {
		Weight json.Number `json:"weight"`
	}
	if err := x.readCommand(&body, hint); err != nil {
		return nil, err
	}
	if body.Weight == "" {
		return nil, badRequest("the body has no weight field: %s", hint)
	}
	w, err := parseWeight(body.Weight.String())
	if err != nil {
		return nil, err
	}
	if err := x.requireFairShare(x.queue.FairShare.Enabled, "tenants have no weights"); err != nil {
		return nil, err
	}
	return x.Admin.SetWeight(x.r.Context(), x.queue.Name, *x.key, w)
}

// handleUnsetWeight removes the override of the tenant's weight.
func (x *exchange) handleUnsetWeight() (any, error) {
	return x.Admin.SetWeight(x.r.Context(), x.queue.Name, *x.key, 0)
}

// handlePurge removes the waiting jobs of a queue, or of one of its tenants. A kind narrows either.
func (x *exchange) handlePurge() (any, error) {
	most := x.query.integer("max", 1, math.MaxInt32, 0)
	kind := x.query.kind()
	if x.query.err != nil {
		return nil, x.query.err
	}
	until, err := uint64(0), error(nil)
	if text := x.query.Get("until"); text != "" {
		if until, err = parse.Sequence(text); err != nil || until == 0 {
			return nil, badRequest("until=%.64q is not valid: use the value of \"until\" from the previous response", text)
		}
	}
	if err := x.requireFairShare(x.queue.KeysApart(), "a single tenant cannot be purged"); err != nil {
		return nil, err
	}
	return x.Admin.Purge(x.r.Context(), x.queue.Name, kind, x.key, most, until)
}

// handleCancel cancels the jobs that the request body selects, including jobs that are running.
func (x *exchange) handleCancel() (any, error) {
	const hint = `send {"id":"order-17","key":"acme"}, {"seq":17}, {"key":"acme"} or {"kind":"mail"}`
	var body struct {
		ID    string          `json:"id"`
		Seq   uint64          `json:"seq"`
		Key   *string         `json:"key"`
		Kind  json.RawMessage `json:"kind"`
		Max   int             `json:"max"`
		Until uint64          `json:"until"`
	}
	if err := x.readCommand(&body, hint); err != nil {
		return nil, err
	}
	kind, err := x.kindToCancel(body.Kind)
	r := api.CancelRequest{ID: body.ID, Seq: body.Seq, Key: body.Key, Kind: kind, Max: body.Max, Until: body.Until}
	switch {
	case err != nil:
		return nil, err
	case kind != nil && (r.ID != "" || r.Seq > 0):
		return nil, badRequest(`"kind" cannot be combined with "id" or "seq"`)
	case r.ID == "" && r.Seq == 0 && r.Key == nil && kind == nil, r.Seq > 0 && (r.ID != "" || r.Key != nil):
		return nil, badRequest("the request must say which jobs to cancel, in one of four forms: %s", hint)
	case r.Max < 0:
		return nil, badRequest(`"max" must be 1 or more`)
	case (r.Max > 0 || r.Until > 0) && (r.ID != "" || r.Seq > 0):
		return nil, badRequest(`"max" and "until" cannot be combined with "id" or "seq"`)
	}
	if err := checkFilter(&r.ID, r.Key); err != nil {
		return nil, err
	}
	return x.Admin.Cancel(x.r.Context(), x.queue.Name, r)
}

// handleListDelayed returns the queue's delayed jobs.
func (x *exchange) handleListDelayed() (any, error) {
	most := x.query.integer("max", 1, maxPeek, 100)
	if x.query.err != nil {
		return nil, x.query.err
	}
	return x.Admin.Delayed(x.r.Context(), x.queue.Name, most)
}

// handleCancelDelayed removes the delayed job whose handle is in the path.
func (x *exchange) handleCancelDelayed() (any, error) {
	// Continue even if the client disconnects, so that the job is not left half cancelled.
	if err := x.Admin.CancelDelayed(x.workCtx, x.queue.Name, x.names[1]); err != nil {
		return nil, err
	}
	x.writeNoContent()
	return nil, nil
}
