package socket

import (
	"context"
	"net/http"
	"regexp"

	"github.com/fairlead/fairlead/agent/api"
)

var rerunTokenPattern = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

func checkRerunToken(field, token string) error {
	if len(token) > api.MaxRerunToken || !rerunTokenPattern.MatchString(token) {
		return badRequest("%q must have 1 to %d of the characters A-Z a-z 0-9 _ -", field, api.MaxRerunToken)
	}
	return nil
}

// handlePlanRerun says which of the selected done jobs should run again. It changes nothing.
func (x *exchange) handlePlanRerun() (any, error) {
	q, err := x.query.jobQuery(api.JobQuery{})
	if err != nil {
		return nil, err
	}
	var body struct {
		Contains searchText `json:"contains"`
		Resume   string     `json:"resume"`
	}
	if err := x.readOptionalCommand(&body, `send nothing, or {"contains":"4711","resume":"TOKEN"} with either field`); err != nil {
		return nil, err
	}
	if body.Resume != "" {
		if err := checkRerunToken("resume", body.Resume); err != nil {
			return nil, err
		}
	}
	q.Contains = string(body.Contains)
	return x.runJobQuery(true, func(ctx context.Context, _ bool) (any, error) {
		return x.Admin.PlanRerun(ctx, x.queue.Name, q, body.Resume)
	})
}

// handleRerunBatch publishes a copy of each done job that the body names.
func (x *exchange) handleRerunBatch() (any, error) {
	const hint = `send {"seqs":[17,18],"token":"TOKEN"}`
	var batch api.RerunBatch
	if err := x.readCommand(&batch, hint); err != nil {
		return nil, err
	}
	if len(batch.Seqs) == 0 || len(batch.Seqs) > api.MaxRerunBatch {
		return nil, badRequest("the request must name 1 to %d jobs: %s", api.MaxRerunBatch, hint)
	}
	if err := checkRerunToken("token", batch.Token); err != nil {
		return nil, err
	}
	return x.Admin.RerunBatch(x.r.Context(), x.queue.Name, batch)
}

// handleRerun publishes one copy of the done job that the body selects.
func (x *exchange) handleRerun() (any, error) {
	const hint = `send {"seq":17} or {"id":"order-17","key":"acme"}`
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
	if r.Token != "" || r.Resume {
		if err := checkRerunToken("token", r.Token); err != nil {
			return nil, err
		}
	}
	done, err := x.Admin.Rerun(x.r.Context(), x.queue.Name, r)
	if err != nil {
		return nil, err
	}
	x.writeJSON(http.StatusCreated, done)
	return nil, nil
}
