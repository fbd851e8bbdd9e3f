package socket

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/base/jsonfield"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

const (
	// maxSettlements limits the number of settlements in one request.
	maxSettlements = 100_000
	// maxDecodedDepth is the deepest output or progress that is decoded. encoding/json gives up at 10,000 levels.
	maxDecodedDepth = 9000
	jsonSpace       = " \t\r\n"
)

// readSettlements parses and validates the request body as a list of settlements, each of which reports a job's result,
// such as ack or nack. An empty body is an empty list.
func (x *exchange) readSettlements() ([]delivery.Settlement, error) {
	text, err := x.readBody(x.limits.settleBytes, func() *api.Error {
		return newError(api.CodePayloadTooLarge, "the list of settlements is too long: split it into several requests. If one ack is too long, replace its output with \"output_dropped\":true")
	})
	defer x.releaseBody()
	if err != nil || len(text) == 0 {
		return nil, err
	}
	if acks, ok := readAcks(string(text)); ok {
		return delivery.Read(acks)
	}
	list, err := decodeSettlements(text)
	if err != nil {
		return nil, err
	}
	return delivery.ReadEach(list)
}

// writtenSettlement is a settlement as an app may write it.
type writtenSettlement struct {
	api.Settlement
	Cost json.RawMessage `json:"cost"` // as lenient as in a publish: 4100.0 and "4100" are valid
}

func (w *writtenSettlement) listed() delivery.Listed {
	l := delivery.Listed{Settlement: w.Settlement}
	var cost string
	if cost, l.Err = scalarText("cost", w.Cost); cost != "" && l.Err == nil {
		l.Cost, l.Err = headers.ParseCost(cost)
	}
	return l
}

// decodeSettlements parses a JSON list of settlements, each of which reports a job's result. It is the general parser
// for the lists that the fast path, readAcks, does not handle. It fails only if it cannot tell the entries apart.
func decodeSettlements(text []byte) ([]delivery.Listed, error) {
	if gjson.GetBytes(text, "#").Int() > maxSettlements { // count first: a decoded {} takes fifty times its size
		return nil, newError(api.CodePayloadTooLarge, "a list is limited to %d settlements: split it into several requests", maxSettlements)
	}
	var written []writtenSettlement
	err := decodeStrict(text, &written)
	if err == nil {
		list := make([]delivery.Listed, len(written))
		for i := range written {
			list[i] = written[i].listed()
		}
		return list, nil
	}
	entries := splitList(string(text))
	if entries == nil {
		return nil, badRequest(`the body is not a list of settlements, such as [{"token":"…","result":"ack"}]: %v`, explainDecodeError(err, text))
	}
	list := make([]delivery.Listed, len(entries))
	for i, entry := range entries {
		list[i] = decodeSettlement(entry)
	}
	return list, nil
}

// splitList returns the entries of a JSON list, which need not be valid themselves. It returns nil if text is no such list.
func splitList(text string) (entries []string) {
	rest, separator := text, "["
	gjson.Parse(text).ForEach(func(_, entry gjson.Result) bool {
		var isSeparated, isNext bool
		rest, isSeparated = strings.CutPrefix(strings.TrimLeft(rest, jsonSpace), separator)
		rest, isNext = strings.CutPrefix(strings.TrimLeft(rest, jsonSpace), entry.Raw)
		entries, separator = append(entries, entry.Raw), ","
		if !isSeparated || !isNext || len(entries) > maxSettlements {
			rest = ""
		}
		return rest != ""
	})
	if strings.Trim(rest, jsonSpace) != "]" {
		return nil
	}
	return entries
}

// decodeSettlement decodes one entry of a list that could not be decoded as a whole.
func decodeSettlement(entry string) delivery.Listed {
	tooLarge := ""
	for _, field := range []string{api.DroppedProgress, api.DroppedOutput} {
		if value := gjson.Get(entry, field).Raw; jsonfield.Deeper([]byte(value), maxDecodedDepth) {
			entry, tooLarge = strings.Replace(entry, value, "null", 1), field
		}
	}
	var written writtenSettlement
	if err := decodeStrict([]byte(entry), &written); err != nil {
		return delivery.Listed{Token: gjson.Get(entry, "token").Str, Err: explainDecodeError(err, []byte(entry))}
	}
	l := written.listed()
	if l.TooLarge = tooLarge; tooLarge == api.DroppedProgress {
		l.Progress = ""
	}
	return l
}

// explainDecodeError rewords the error from decoding text as one settlement or several.
func explainDecodeError(err error, text []byte) error {
	return errors.New(strings.TrimPrefix(err.Error(), "Settlement.") + syntaxErrorHint(text)) // the decoder names the embedded type
}

// readAcks is a fast path that parses a compact JSON list of plain acks. It returns false for any other input,
// including invalid JSON. Most pulls send such a list, and this is several times faster than encoding/json.
func readAcks(text string) ([]api.Settlement, bool) {
	list := make([]api.Settlement, 0, len(text)/48+1)
	rest, more := strings.CutPrefix(text, "[")
	for more {
		begun, isToken := strings.CutPrefix(rest, `{"token":"`)
		token, after, isAck := strings.Cut(begun, `","result":"ack"}`)
		if !isToken || !isAck || token == "" || !isPlainASCII(token) {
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
