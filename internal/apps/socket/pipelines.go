package socket

import (
	"cmp"
	"context"
	"net/http"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/broker"
)

// requireParameter returns an error unless the named parameter is present and valid. Read
// the parameter first.
func (x *exchange) requireParameter(name, example string) error {
	if x.query.Get(name) == "" {
		return badRequest("the parameter %s is missing or empty: give a value such as %s", name, example)
	}
	return x.query.err
}

func (x *exchange) readStepCost() (int64, error) {
	cost := parseBounded(&x.query, "cost", parse.Int, "a whole number", 0, api.MaxCost, 0)
	return cost, x.requireParameter("cost", "600")
}

// putStep stores a step, with the cost that the request reports, if any.
func (x *exchange) putStep(ctx context.Context, m *broker.Message, name string, value []byte) (stored []byte, created bool, err error) {
	step := api.Step{Name: name, Value: value}
	if x.query.Has("cost") {
		cost, err := x.readStepCost()
		if err != nil {
			return nil, false, err
		}
		step.Cost = &cost
	}
	return x.Steps.PutStep(ctx, m, step)
}

// handleChargeStep charges the declared cost of a step that is about to run.
func (x *exchange) handleChargeStep(m *broker.Message) (any, error) {
	cost, err := x.readStepCost()
	if err := cmp.Or(err, checkStepName("step", x.names[1]), x.checkSteps(m)); err != nil {
		return nil, err
	}
	charged, status, err := x.Steps.ChargeStep(x.r.Context(), m, x.names[1], cost)
	if err == nil && status != api.StatusOK {
		return nil, statusError(status)
	}
	return api.Charged{Charged: charged}, err
}

// handleWaitForSignal begins or repeats a running job's wait for a signal. It does not block.
func (x *exchange) handleWaitForSignal(m *broker.Message) (any, error) {
	timeout := x.query.duration("timeout", 0, parse.Horizon, 0)
	if err := cmp.Or(x.requireParameter("timeout", "3d"), checkStepName("signal", x.names[1]), x.checkSteps(m)); err != nil {
		return nil, err
	}
	return x.Steps.WaitFor(x.r.Context(), m, x.names[1], timeout)
}

// handleSignal sends the request's body to one unfinished job.
func (x *exchange) handleSignal() (any, error) {
	to, err := x.readRecipient()
	if err := cmp.Or(x.authorizePublish(), err); err != nil {
		return nil, err
	}
	value, err := x.readStepValue("signal", x.names[1], "true")
	switch {
	case err != nil:
		return nil, err
	case string(value) == "null":
		return nil, badRequest("a signal cannot be null, because that stands for a timeout: send another value, or an empty body for true")
	case x.queue.Steps == nil:
		return nil, needsSteps(x.queue.Name)
	}
	// The call goes on if the client disconnects, so that a stored signal also wakes its job.
	sent, err := x.Steps.Signal(x.workCtx, x.queue, to, x.names[1], value)
	if err != nil || sent.Duplicate {
		return sent, err
	}
	x.writeJSON(http.StatusCreated, sent)
	return nil, nil
}

// readRecipient returns the job that the request's parameters name. An id without a key names a job without a tenant, so
// that a forgotten key reaches no other tenant's job.
func (x *exchange) readRecipient() (to *api.JobWait, err error) {
	to = &api.JobWait{ID: x.query.Get("id")}
	if (to.ID != "") == x.query.Has("seq") {
		return nil, badRequest("the request must name one job: use ?key=acme&id=order-17, or ?seq=17")
	}
	if to.ID != "" || x.query.Has("key") {
		to.Key = new(x.query.Get("key"))
	}
	if text := x.query.Get("seq"); to.ID == "" {
		if to.Seq, err = parse.Sequence(text); err != nil || to.Seq == 0 {
			return nil, badRequest("seq=%.64q is not valid: use the sequence number that the publish returned", text)
		}
	}
	return to, checkFilter(&to.ID, to.Key)
}
