package socket

import (
	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/base/selection"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// handleListDead returns a page of the queue's dead letters that match the request's filters.
func (x *exchange) handleListDead() (any, error) {
	q, err := x.readDeadQuery()
	if err != nil {
		return nil, err
	}
	return x.Admin.Dead(x.r.Context(), x.queue.Name, q)
}

// handleDeadSummary returns a summary of the queue's matching dead letters, in groups.
func (x *exchange) handleDeadSummary() (any, error) {
	q, err := x.readDeadQuery()
	if err != nil {
		return nil, err
	}
	return x.Admin.DeadSummary(x.r.Context(), x.queue.Name, q)
}

// handleGetDead returns the dead letter whose sequence number is in the path.
func (x *exchange) handleGetDead() (any, error) {
	seq, err := x.parseDeadSeq()
	if err != nil {
		return nil, err
	}
	return x.Admin.DeadLetter(x.r.Context(), x.queue.Name, seq)
}

// handleDropDead deletes the dead letter whose sequence number is in the path.
func (x *exchange) handleDropDead() (any, error) {
	seq, err := x.parseDeadSeq()
	if err == nil {
		err = x.Admin.DropDead(x.r.Context(), x.queue.Name, seq)
	}
	if err != nil {
		return nil, err
	}
	x.writeNoContent()
	return nil, nil
}

// parseDeadSeq parses the dead letter's sequence number from the request path.
func (x *exchange) parseDeadSeq() (uint64, error) {
	seq, err := parse.Sequence(x.names[1])
	if err != nil {
		return 0, badRequest("%.64q is not the sequence number of a dead letter: use a seq from the list of dead letters", x.names[1])
	}
	return seq, nil
}

// handlePurgeDead deletes the dead letters that match the request's filters.
func (x *exchange) handlePurgeDead() (any, error) {
	q, err := x.query.deadQuery(0)
	if err == nil {
		q.Contains, err = x.readOptionalSearch()
	}
	switch {
	case err != nil:
		return nil, err
	// A listing treats an empty reason as no filter, but that must not widen a purge.
	case x.query.Has("reason") && q.Reason == "":
		return nil, badRequest("%v", selection.UnknownReason(""))
	}
	return x.Admin.PurgeDead(x.r.Context(), x.queue.Name, q)
}

// handleRetryDead puts the selected dead letters back into their queue. If every retry fails for the same reason, the
// response has that error and its HTTP status.
func (x *exchange) handleRetryDead() (any, error) {
	const hint = `send {"seqs":[17,18]}, {"id":"order-17"} or {"all":true}. To change the priority of the retried jobs, add "priority". ` +
		`With "id" or "all", you can also add these filters: "key", "reason", "kind", "since", "until", "error", "group" and "contains"`
	var body deadRetryBody
	if err := x.readCommand(&body, hint); err != nil {
		return nil, err
	}
	r, err := body.request()
	switch {
	case err != nil:
		return nil, err
	case (r.All || r.ID != "") == (len(r.Seqs) > 0):
		return nil, badRequest("the request must say which dead letters to retry, in one of three forms: %s", hint)
	case len(r.Seqs) > maxDead:
		return nil, badRequest("the seqs field can list at most %d sequence numbers: send fewer, or use {\"all\":true}", maxDead)
	case len(r.Seqs) > 0 && (r.Query() != api.DeadQuery{} || r.Max != 0 || r.From != 0 || r.Until != 0 || !r.FailedUntil.IsZero()):
		return nil, badRequest(`"seqs" cannot be combined with filters or paging: remove "key", "reason", "kind", "since", "until", "error", "group", "contains", "max" and "from"`)
	case r.Max < 0:
		return nil, badRequest(`"max" cannot be negative: use 0 for no limit`)
	}
	text, err := scalarText("priority", r.Priority)
	if err != nil {
		return nil, err
	}
	level, err := parseLevel(x.queue, text)
	if err != nil {
		return nil, err
	}
	v, err := x.Admin.RetryDead(x.r.Context(), x.queue.Name, r, level)
	if err != nil {
		return nil, err
	}
	// Letters that are skipped for a reason of their own do not end a bulk retry.
	if e := commonError(v); e != nil && (!isSkipped(e) || !r.All && v.Next == 0) {
		x.writeJSON(e.Code.HTTPStatus(), struct {
			Error *api.Error `json:"error"`
			*api.DeadRetried
		}{e, v})
		return nil, nil
	}
	return v, nil
}

func isSkipped(e *api.Error) bool {
	return e.Code == api.CodeReplaced || e.Code == api.CodeStepsDeleted
}

// commonError returns the first failure of a retry request if no dead letter was retried and all failures have the same
// code. Otherwise it returns nil.
func commonError(v *api.DeadRetried) *api.Error {
	if v.Retried > 0 || len(v.Failed) == 0 {
		return nil
	}
	first := v.Failed[0].Error
	if v.Next > 0 && wire.IsTenantLimit(first.Reason) {
		return nil // this tenant is full, but those on later pages may not be
	}
	for _, f := range v.Failed {
		if f.Error.Code != first.Code {
			return nil
		}
	}
	return first
}
