package socket

import (
	"encoding/json"
	"math"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/parse"
)

// drain starts draining. It answers when the agent has drained, or after wait that it goes on.
func (x *exchange) drain() (any, error) {
	patience := x.query.duration("wait", 0, 24*time.Hour, math.MaxInt64)
	if x.query.wrong != nil {
		return nil, x.query.wrong
	}
	type state struct {
		State string `json:"state"` // draining | drained
	}
	// It goes on without the client, but not without the server, which ends with the agent.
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
	case <-time.After(patience):
	case <-x.stopping.Done():
	case <-x.r.Context().Done():
	}
	x.json(http.StatusAccepted, state{"draining"})
	return nil, nil
}

// dashboard answers with a link to the dashboard.
func (x *exchange) dashboard() (any, error) { return x.Agent.DashboardLink() }

// needsFairShare refuses calls for a single key if the queue has no fair share, or does not tell its keys apart.
func (x *exchange) needsFairShare(apart bool, what string) error {
	if x.key == nil || apart {
		return nil
	}
	return refuse(api.CodeNeedsFairShare,
		"queue %s does not have fair_share, so %s: set fair_share: true on the queue, or apply the call to the whole queue", x.queue.Name, what)
}

// pause stops that anything is taken from a queue, or of a key.
func (x *exchange) pause() (any, error) {
	if err := x.needsFairShare(x.queue.KeysApart(), "a single tenant cannot be paused"); err != nil {
		return nil, err
	}
	return x.Agent.Pause(x.r.Context(), x.queue.Name, x.key)
}

// resume takes a pause back. It works without fair share too: the pause may be from before it was switched off.
func (x *exchange) resume() (any, error) {
	return x.Agent.Resume(x.r.Context(), x.queue.Name, x.key)
}

// weight answers with the weight of a key.
func (x *exchange) weight() (any, error) { return x.Agent.Weight(x.r.Context(), x.queue.Name, *x.key) }

// setWeight overrides the weight of a key.
func (x *exchange) setWeight() (any, error) {
	const hint = `send {"weight":3}`
	var body struct {
		Weight json.Number `json:"weight"`
	}
	if err := x.command(&body, hint); err != nil {
		return nil, err
	}
	if body.Weight == "" {
		return nil, badRequest("the body has no weight field: %s", hint)
	}
	w, err := parseWeight(body.Weight.String())
	if err != nil {
		return nil, err
	}
	if err := x.needsFairShare(x.queue.FairShare.Enabled, "tenants have no weights"); err != nil {
		return nil, err
	}
	return x.Agent.SetWeight(x.r.Context(), x.queue.Name, *x.key, w)
}

// unsetWeight takes an override back.
func (x *exchange) unsetWeight() (any, error) {
	return x.Agent.SetWeight(x.r.Context(), x.queue.Name, *x.key, 0)
}

// purge removes waiting messages.
func (x *exchange) purge() (any, error) {
	most := x.query.integer("max", 1, math.MaxInt32, 0)
	if x.query.wrong != nil {
		return nil, x.query.wrong
	}
	until, err := uint64(0), error(nil)
	if text := x.query.Get("until"); text != "" {
		if until, err = parse.Sequence(text); err != nil || until == 0 {
			return nil, badRequest("until=%.64q is not valid: use the value of \"until\" from the previous response", text)
		}
	}
	if err := x.needsFairShare(x.queue.KeysApart(), "a single tenant cannot be purged"); err != nil {
		return nil, err
	}
	return x.Agent.Purge(x.r.Context(), x.queue.Name, x.key, most, until)
}

// cancel removes messages, also those that apps work on.
func (x *exchange) cancel() (any, error) {
	const hint = `send {"id":"order-17","key":"acme"}, {"seq":17} or {"key":"acme"}`
	var r api.CancelRequest
	if err := x.command(&r, hint); err != nil {
		return nil, err
	}
	switch {
	case r.ID == "" && r.Seq == 0 && r.Key == nil, r.Seq > 0 && (r.ID != "" || r.Key != nil):
		return nil, badRequest("the request must say which jobs to cancel, in one of three forms: %s", hint)
	case r.Max < 0:
		return nil, badRequest(`"max" must be 1 or more`)
	case (r.Max > 0 || r.Until > 0) && (r.ID != "" || r.Seq > 0):
		return nil, badRequest(`"max" and "until" cannot be combined with "id" or "seq"`)
	}
	if err := checkFilter(&r.ID, r.Key); err != nil {
		return nil, err
	}
	return x.Agent.Cancel(x.r.Context(), x.queue.Name, r)
}

// delayed answers with the delayed messages of a queue.
func (x *exchange) delayed() (any, error) {
	most := x.query.integer("max", 1, maxPeek, 100)
	if x.query.wrong != nil {
		return nil, x.query.wrong
	}
	return x.Agent.Delayed(x.r.Context(), x.queue.Name, most)
}

// cancelDelayed removes a delayed message.
func (x *exchange) cancelDelayed() (any, error) {
	// It is done whatever becomes of the client: half a cancel helps nobody.
	if err := x.Agent.CancelDelayed(x.base, x.queue.Name, x.names[1]); err != nil {
		return nil, err
	}
	x.noContent()
	return nil, nil
}
