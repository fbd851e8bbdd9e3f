package socket

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// lineFields holds the fields of one batch line. It is a lenient form of api.BatchMessage: a field may be a number
// instead of a string, and null means that the field is absent.
type lineFields struct {
	Data        json.RawMessage `json:"data"`
	Priority    json.RawMessage `json:"priority"`
	Key         json.RawMessage `json:"key"`
	Plan        json.RawMessage `json:"plan"`
	Weight      json.RawMessage `json:"weight"`
	ID          json.RawMessage `json:"id"`
	Dedup       json.RawMessage `json:"dedup"`
	Kind        json.RawMessage `json:"kind"`
	Lock        json.RawMessage `json:"lock"`
	LockLimit   json.RawMessage `json:"lock_limit"`
	Replace     json.RawMessage `json:"replace"`
	Delay       json.RawMessage `json:"delay"`
	At          json.RawMessage `json:"at"`
	TTL         json.RawMessage `json:"ttl"`
	Cost        json.RawMessage `json:"cost"`
	Timeout     json.RawMessage `json:"timeout"`
	Compress    json.RawMessage `json:"compress"`
	Traceparent json.RawMessage `json:"traceparent"`
	Tracestate  json.RawMessage `json:"tracestate"`

	DataBase64     *string                    `json:"data_base64"`
	ContentType    string                     `json:"content_type"`
	HyphenatedType string                     `json:"content-type"`
	Headers        map[string]json.RawMessage `json:"headers"`
	PriorityScale  api.PriorityScale          `json:"priority_scale"`
	PlanOptional   bool                       `json:"plan_optional"`
}

// readFields copies all fields of a batch line except the payload into the draft. Each field is parsed like the
// corresponding HTTP header.
func (d *draft) readFields(m *lineFields) error {
	for _, member := range []struct {
		header string
		value  json.RawMessage
	}{
		{"fairlead-priority", m.Priority}, {"fairlead-key", m.Key}, {"fairlead-plan", m.Plan}, {"fairlead-weight", m.Weight}, {"fairlead-id", m.ID},
		{"fairlead-delay", m.Delay}, {"fairlead-at", m.At}, {"fairlead-ttl", m.TTL}, {"fairlead-cost", m.Cost}, {"fairlead-timeout", m.Timeout},
		{"fairlead-replace", quoteBool(m.Replace)}, {"fairlead-compress", quoteBool(m.Compress)}, {"traceparent", m.Traceparent}, {"tracestate", m.Tracestate},
		{"fairlead-dedup", m.Dedup}, {"fairlead-kind", m.Kind}, {"fairlead-lock", m.Lock}, {"fairlead-lock-limit", m.LockLimit},
	} {
		if len(member.value) == 0 {
			continue
		}
		value, err := scalarText(strings.ReplaceAll(strings.TrimPrefix(member.header, "fairlead-"), "-", "_"), member.value)
		if err == nil {
			err = d.set(member.header, value)
		}
		if err != nil {
			return err
		}
	}
	for name, raw := range m.Headers {
		value, err := scalarText("headers."+name, quoteBool(raw))
		switch name = strings.ToLower(name); {
		case err != nil, string(raw) == "null":
		case name == "traceparent", name == "tracestate", name == "content-type":
			err = d.set(name, value)
		default:
			err = d.addAppHeader(name, value)
		}
		if err != nil {
			return err
		}
	}
	return d.set("content-type", cmp.Or(m.ContentType, m.HyphenatedType))
}

// quoteBool converts the JSON values true and false to JSON strings, and returns other values unchanged.
func quoteBool(raw json.RawMessage) json.RawMessage {
	if string(raw) == "true" || string(raw) == "false" {
		return strconv.AppendQuote(nil, string(raw))
	}
	return raw
}

// parseLine parses and validates one line of a batch for queue q. limit is the maximum payload size in bytes.
func parseLine(q *config.Queue, text []byte, limit int64) (*draft, error) {
	text = bytes.TrimPrefix(text, []byte(parse.ByteOrderMark)) // on any line, since files get concatenated
	if !utf8.Valid(text) {
		return nil, badRequest("the line is not valid UTF-8: %s", cmp.Or(utf16Hint(text), "save the file as UTF-8, and put binary data into data_base64"))
	}
	m, err := decodeLine(text)
	if err != nil {
		return nil, badRequest("the line is not a valid job: %s", cmp.Or(utf16Hint(text), lineHint(text, err)))
	}
	d := newDraft(q)
	if err := d.resolveMarks(&m); err != nil {
		return nil, err
	}
	if err := d.readFields(&m); err != nil {
		return nil, err
	}
	if err := d.readData(&m); err != nil {
		return nil, err
	}
	if int64(len(d.Data)) > limit {
		return nil, payloadTooLarge(q, limit)
	}
	if err := d.extractKey(nil); err != nil {
		return nil, err
	}
	return d, d.finalize(time.Now())
}

// scalarText returns the text of a JSON string or number. It returns "" for an absent or null value. field names the
// value in the error message.
func scalarText(field string, raw json.RawMessage) (text string, err error) {
	if plain, ok := plainString(raw); ok {
		return string(plain), nil
	}
	if text, err = parse.Key(raw); err != nil {
		return "", badRequest("the value of %.64s must be a number or a string", field)
	}
	return text, nil
}

// decodeBase64 decodes standard or URL-safe base64, with or without padding.
func decodeBase64(text string) ([]byte, error) {
	encoding := base64.StdEncoding
	if strings.ContainsAny(text, "-_") {
		encoding = base64.URLEncoding
	}
	if !strings.Contains(text, "=") {
		encoding = encoding.WithPadding(base64.NoPadding)
	}
	return encoding.DecodeString(text)
}

// readData sets the draft's payload from the line's data or data_base64 field. If data is a JSON string, the payload is
// the string's content. Any other JSON value is stored as JSON text.
func (d *draft) readData(m *lineFields) (err error) {
	switch {
	case len(m.Data) == 0 || string(m.Data) == "null":
		if m.DataBase64 == nil {
			return badRequest(`the data field is missing: for an empty payload, send "data":""`)
		}
		if d.Data, err = decodeBase64(*m.DataBase64); err != nil {
			return badRequest("data_base64 is not standard base64: %.100s", err.Error())
		}
	case m.DataBase64 != nil:
		return badRequest("the fields data and data_base64 are both given: use one of them")
	case m.Data[0] == '"':
		if plain, ok := plainString(m.Data); ok {
			d.Data = plain
			return nil
		}
		text := ""
		err = json.Unmarshal(m.Data, &text)
		d.Data = []byte(text)
	default:
		d.Data = m.Data
		if d.ContentType == "" {
			d.ContentType = api.TypeJSON
		}
	}
	return err
}
