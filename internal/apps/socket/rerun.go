package socket

import (
	"net/http"

	"github.com/fairlead/fairlead/agent/api"
)

// handleRerun publishes one copy of the done job that the body selects.
func (x *exchange) handleRerun() (any, error) {
	const hint = `send {"seq":17} or {"id":"order-17","key":"acme"}`
	if x.Rerun == nil {
		return nil, newError(api.CodeNotFound, "this agent cannot run a job again")
	}
	var r api.RerunRequest
	if err := x.readCommand(&r, hint); err != nil {
		return nil, err
	}
	if (r.ID == "") == (r.Seq == 0) || r.Seq > 0 && r.Key != nil {
		return nil, badRequest("the request must name one job: %s", hint)
	}
	if err := checkFilter(&r.ID, r.Key); err != nil {
		return nil, err
	}
	done, err := x.Rerun(x.r.Context(), x.queue.Name, r)
	if err != nil {
		return nil, err
	}
	x.writeJSON(http.StatusCreated, done)
	return nil, nil
}
