package socket

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/base/jsonfield"
	"github.com/fairlead/fairlead/internal/broker"
)

// maxStepDepth is the deepest JSON nesting that a step's value may have. It keeps the responses that embed the value
// parseable.
const maxStepDepth = 1000

// stepHandler returns the handler for a route about the running job whose token is in the path. It checks that the
// client may read that job, and that the delivery is not over.
func stepHandler(serve func(*exchange, *broker.Message) (any, error)) func(*exchange) (any, error) {
	return func(x *exchange) (any, error) {
		m, status := x.Book.Find(x.names[0])
		if m == nil {
			return nil, statusError(status)
		}
		q, ok := x.Agent.Definition(m.Queue)
		if !ok {
			return nil, statusError(api.StatusUnknown)
		}
		x.queue = &q
		if err := x.authorizePeek(); err != nil {
			return nil, err
		}
		x.deliveryConfirmed = status == api.StatusOK
		result, err := serve(x, m)
		if pause, ok := errors.AsType[*delivery.PauseError](err); ok {
			x.applySettlements([]delivery.Settlement{pause.Settlement(x.names[0])}) // it continues in the background if the leader is slow
			return nil, newError(api.Code(api.StatusAlreadySettled), "%s. The agent has paused the job without using an attempt: stop working on it", pause.Reason)
		}
		return result, err
	}
}

// checkSteps returns an error unless the queue has steps, and the delivery m is running.
func (x *exchange) checkSteps(m *broker.Message) error {
	if x.queue.Steps == nil {
		return needsSteps(m.Queue)
	}
	if x.deliveryConfirmed {
		return nil
	}
	status, err := x.Steps.StatusAtLeader(x.r.Context(), m)
	if err == nil && status != api.StatusOK {
		return statusError(status)
	}
	return err
}

// handleListSteps returns the job's stored steps, one on each line. The response has a length, so that a client cannot
// take a part of it for the whole.
func (x *exchange) handleListSteps(m *broker.Message) (any, error) {
	if err := x.checkSteps(m); err != nil {
		return nil, err
	}
	signals := x.r.Header.Get(api.HeaderSignals)
	if signals != "" && signals != "true" && signals != "false" {
		return nil, invalidHeader("%s is %.32q: use true or false", api.HeaderSignals, signals)
	}
	steps, err := x.Steps.Steps(x.r.Context(), m)
	if err != nil {
		return nil, err
	}
	var body encoder
	for i := range steps {
		if steps[i].Signal && signals != "true" {
			continue
		}
		body.writeValue("", &steps[i])
		body.WriteByte('\n')
	}
	x.writeHeader(http.StatusOK, api.TypeNDJSON, body.Len())
	_, _ = x.w.Write(body.Bytes()) // an error means that the client is gone
	return nil, nil
}

// handlePutStep stores the request's body as the value of a step. The response has the value that counts, which is an
// earlier one if the status is 200 instead of 201.
func (x *exchange) handlePutStep(m *broker.Message) (any, error) {
	name := x.names[1]
	value, err := x.readStepValue("step", name, "")
	if err == nil {
		err = x.checkSteps(m)
	}
	if err != nil {
		return nil, err
	}
	// The write goes on if the client disconnects, because the step's work is done.
	stored, created, err := x.putStep(x.workCtx, m, name, value)
	if err != nil {
		return nil, err
	}
	status := http.StatusOK
	if created {
		status = http.StatusCreated
	}
	x.writeJSON(status, json.RawMessage(stored))
	return nil, nil
}

func needsSteps(queue string) error {
	return newError(api.CodeNeedsSteps, "queue %s stores no steps: add steps: true to the queue's configuration", queue)
}

// checkStepName validates the name of a step or a signal. The noun says which it is.
func checkStepName(noun, name string) error {
	switch {
	case len(name) > api.MaxStepName:
		return newError(api.CodePayloadTooLarge, "the name of %s %.64q has %d bytes, but the limit is %d", noun, name, len(name), api.MaxStepName)
	case !utf8.ValidString(name):
		return badRequest("the name of %s %q is not valid UTF-8", noun, name)
	}
	return nil
}

// readStepValue validates the name of a step or a signal, and returns the request's body as compact JSON. An empty body
// counts as ifEmpty.
func (x *exchange) readStepValue(noun, name, ifEmpty string) ([]byte, error) {
	if err := checkStepName(noun, name); err != nil {
		return nil, err
	}
	text, err := x.readBody(api.MaxStepValue, func() *api.Error {
		return newError(api.CodePayloadTooLarge, "the value of %s %q is larger than the limit of %d bytes: store it elsewhere, and return its address", noun, name, api.MaxStepValue)
	})
	if err != nil {
		return nil, err
	}
	if len(text) == 0 {
		text = []byte(ifEmpty)
	}
	if jsonfield.Deeper(text, maxStepDepth) {
		return nil, newError(api.CodePayloadTooLarge, "the value of %s %q is nested more than %d levels deep", noun, name, maxStepDepth)
	}
	var value bytes.Buffer
	if !utf8.Valid(text) || json.Compact(&value, text) != nil {
		return nil, badRequest(`the value of %s %q is not JSON in UTF-8: send a value such as {"pages":3} or true, and put text in quotes`, noun, name)
	}
	return value.Bytes(), nil
}

// handleGiveWay tells a running job whether to give up its slot.
func (x *exchange) handleGiveWay(m *broker.Message) (any, error) {
	return api.GiveWay{GiveWay: x.queue.GiveWayAfter() > 0 && x.Steps.GiveWay(x.r.Context(), m)}, nil
}
