package socket

import (
	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// handleSettle applies the job results (settlements, such as ack or nack) that the request body lists, and returns the
// status of each.
func (x *exchange) handleSettle() (any, error) {
	list, err := x.readSettlements()
	if err != nil {
		return nil, err
	}
	return api.SettleResponse{Results: x.applySettlements(list)}, nil
}

// applySettlements applies the job results that a worker has reported, and returns the status of each. It continues
// even if the client disconnects. It waits for at most settleTimeout, so that the client gets a response before its own
// timeout even if a queue has no leader.
func (x *exchange) applySettlements(list []delivery.Settlement) []api.SettleResult {
	_, results := x.Book.Begin(list)
	return results(x.workCtx, x.limits.settleTimeout)
}

// settleErrorMessages maps the status of a failed settlement to the error message for the client.
var settleErrorMessages = map[api.Status]string{
	api.StatusUnknown:        "the token is invalid, or its queue is not configured at this agent: use an agent that has the queue",
	api.StatusAlreadySettled: "a result was already reported for this delivery",
	api.StatusCancelled:      "the job was cancelled: stop working on it",
	api.StatusExpired:        "the job's lease expired or the job timed out, so the job returns to its queue. Extend the lease before it expires, or use a longer lease or timeout",
	api.StatusLeaseLost:      "another agent is the queue's single active consumer now, and has taken over the job",
	api.StatusUnavailable:    "the queue's leader has not confirmed the settlement yet: send the settlement again",
}

// settleHandler returns the handler for a route that settles one job with the given result, such as ack or nack. These
// routes take the token in the path and no body, which suits shell scripts.
func settleHandler(result api.Result) func(*exchange) (any, error) {
	return func(x *exchange) (any, error) {
		list, err := x.settlementInQuery(result)
		if err != nil {
			return nil, err
		}
		status := x.applySettlements(list)[0].Status
		if status == api.StatusOK {
			x.writeNoContent()
			return nil, nil
		}
		return nil, statusError(status)
	}
}

// statusError returns the error for a call about a delivery that is over, or whose settlement is unconfirmed.
func statusError(status api.Status) *api.Error {
	return newError(api.Code(status), "%s", settleErrorMessages[status])
}

// settlementInQuery builds and validates a report of one job's result, from the token in the request path and the query
// parameters. It returns the report as a list with one element.
func (x *exchange) settlementInQuery(result api.Result) ([]delivery.Settlement, error) {
	get := x.query.Get
	s := api.Settlement{
		Token: x.names[0], Result: result, Delay: get("delay"), Reason: get("reason"), Lease: get("lease"), Scope: get("scope"),
		Output: api.JSON(get("output")), Progress: api.JSON(get("progress")), Pause: api.PauseReason(get("pause")), NoWork: x.query.flag("no_work"),
		Cause: api.Cause(get("cause")),
	}
	if x.query.err != nil {
		return nil, x.query.err
	}
	if text := get("cost"); text != "" {
		var err error
		if s.Cost, err = headers.ParseCost(text); err != nil {
			return nil, badRequest("%v", err)
		}
	}
	return delivery.Read([]api.Settlement{s})
}
