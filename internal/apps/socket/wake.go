package socket

import (
	"github.com/fairlead/fairlead/agent/api"
)

// handleWake ends the backoff or snooze of the jobs that the request body selects.
func (x *exchange) handleWake() (any, error) {
	const hint = `send {"seq":17}, {"id":"order-17","key":"acme"}, {"key":"acme"} or {"all":true}`
	var body struct {
		Seq *uint64 `json:"seq"`
		ID  *string `json:"id"`
		Key *string `json:"key"`
		All bool    `json:"all"`
	}
	if err := x.readCommand(&body, hint); err != nil {
		return nil, err
	}
	r := api.WakeRequest{Key: body.Key, All: body.All}
	switch bySeq, byName := body.Seq != nil, body.ID != nil || body.Key != nil; {
	case bySeq && byName, body.All == (bySeq || byName):
		return nil, badRequest("the request must say which jobs to wake, in one of four forms: %s", hint)
	case bySeq && *body.Seq == 0:
		return nil, badRequest(`"seq" must be 1 or more`)
	case bySeq:
		r.Seq = *body.Seq
	case body.ID != nil && *body.ID == "":
		return nil, badRequest(`"id" is empty: give the id that the job was published with, or leave the field out`)
	case body.ID != nil:
		r.ID = *body.ID
	}
	if err := checkFilter(&r.ID, r.Key); err != nil {
		return nil, err
	}
	return x.Admin.Wake(x.r.Context(), x.queue.Name, r)
}
