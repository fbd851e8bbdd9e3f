package socket

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// maxSettlements limits the number of settlements in one request.
const maxSettlements = 100_000

// readSettlements parses and validates the request body as a list of settlements, each of which reports a job's result,
// such as ack or nack. An empty body is an empty list.
func (x *exchange) readSettlements() ([]delivery.Settlement, error) {
	text, err := x.readBody(x.limits.settleBytes, func() *api.Error {
		return newError(api.CodePayloadTooLarge, "the list of settlements is too long: split it into several requests")
	})
	defer x.releaseBody()
	if err != nil || len(text) == 0 {
		return nil, err
	}
	list, ok := readAcks(string(text))
	if !ok {
		if list, err = decodeSettlements(text); err != nil {
			return nil, err
		}
	}
	return delivery.Read(list)
}

// decodeSettlements parses a JSON list of settlements, each of which reports a job's result. It is the general parser
// for the lists that the fast path, readAcks, does not handle.
func decodeSettlements(text []byte) ([]api.Settlement, error) {
	if gjson.GetBytes(text, "#").Int() > maxSettlements { // count first: a decoded {} takes fifty times its size
		return nil, newError(api.CodePayloadTooLarge, "a list is limited to %d settlements: split it into several requests", maxSettlements)
	}
	var written []struct {
		api.Settlement
		Cost json.RawMessage `json:"cost"` // as lenient as in a publish: 4100.0 and "4100" are valid
	}
	if err := decodeStrict(text, &written); err != nil {
		cause := strings.TrimPrefix(err.Error(), "Settlement.") // the decoder names the embedded type
		return nil, badRequest(`the body is not a list of settlements, such as [{"token":"…","result":"ack"}]: %s%s`, cause, syntaxErrorHint(text))
	}
	list := make([]api.Settlement, len(written))
	for i := range written {
		list[i] = written[i].Settlement
		cost, err := scalarText("cost", written[i].Cost)
		if err != nil {
			return nil, err
		}
		if cost == "" {
			continue
		}
		if list[i].Cost, err = headers.ParseCost(cost); err != nil {
			return nil, badRequest("no settlement in the list was applied, because settlement %d is not valid: %v", i, err)
		}
	}
	return list, nil
}

// readAcks is a fast path that parses a compact JSON list of plain acks. It returns false for any other input,
// including invalid JSON. Most pulls send such a list, and this is several times faster than encoding/json.
func readAcks(text string) ([]api.Settlement, bool) {
	list := make([]api.Settlement, 0, len(text)/48+1)
	rest, more := strings.CutPrefix(text, "[")
	for more {
		begun, isToken := strings.CutPrefix(rest, `{"token":"`)
		token, after, isAck := strings.Cut(begun, `","result":"ack"}`)
		if !isToken || !isAck || !isPlainASCII(token) {
			return nil, false
		}
		list = append(list, api.Settlement{Token: token, Result: api.Ack})
		if after == "]" {
			return list, true
		}
		rest, more = strings.CutPrefix(after, ",")
	}
	return nil, false
}

// isPlainASCII reports whether text is printable ASCII that needs no escaping in a JSON string.
func isPlainASCII(text string) bool {
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			return false
		}
	}
	return true
}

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

// syntaxErrorHint helps a client to locate a JSON syntax error in a list of job results. If the error is in or after an
// "output" or "progress" field, it returns a suffix for the error message that names the field. Otherwise it returns
// "". Apps often build these two fields by hand, so they are a likely cause.
func syntaxErrorHint(text []byte) string {
	var syntax *json.SyntaxError
	if !errors.As(json.Unmarshal(text, new(struct{})), &syntax) {
		return ""
	}
	before := text[:syntax.Offset]
	for _, name := range []string{"output", "progress"} {
		if bytes.LastIndex(before, []byte(`"`+name+`"`)) > bytes.LastIndex(before, []byte(`"token"`)) {
			return ", in or after " + name
		}
	}
	return ""
}
