package socket

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/config"
)

// parseLine reads one line of a batch.
func parseLine(q *config.Queue, text []byte, limit int64) (p broker.Publication, err error) {
	if !utf8.Valid(text) {
		return p, badRequest("the line is not valid UTF-8: put other data into data_base64")
	}
	var m api.BatchMessage
	if err := decode(text, &m); err != nil {
		return p, badRequest("the line is not a message: %s", err.Error())
	}
	priority, err := scalar("priority", m.Priority)
	if err != nil {
		return p, err
	}
	weight, err := scalar("weight", m.Weight)
	if err != nil {
		return p, err
	}
	cost, err := scalar("cost", m.Cost)
	if err != nil {
		return p, err
	}
	d := newDraft(q)
	for _, member := range [][2]string{
		{"fairlead-priority", priority}, {"fairlead-key", m.Key}, {"fairlead-plan", m.Plan}, {"fairlead-weight", weight}, {"fairlead-id", m.ID},
		{"fairlead-replace", strings.Trim(string(m.Replace), `"`)},
		{"fairlead-cost", cost}, {"fairlead-timeout", m.Timeout},
		{"fairlead-delay", m.Delay}, {"fairlead-at", m.At}, {"fairlead-ttl", m.TTL}, {"content-type", m.ContentType},
	} {
		if err := d.set(member[0], member[1]); err != nil {
			return p, err
		}
	}
	for name, value := range m.Headers {
		if name = strings.ToLower(name); name == "traceparent" || name == "tracestate" {
			err = d.set(name, value)
		} else {
			err = d.header(name, value)
		}
		if err != nil {
			return p, err
		}
	}
	if err := d.readData(&m); err != nil {
		return p, err
	}
	if int64(len(d.Data)) > limit {
		return p, payloadTooLarge(q, limit)
	}
	if err := d.findKey(nil); err != nil {
		return p, err
	}
	return d.Publication, d.schedule(time.Now())
}

// scalar reads a number or a string as text; absent, null and "" are "".
func scalar(field string, raw json.RawMessage) (text string, err error) {
	if len(raw) > 0 && (raw[0] == '-' || '0' <= raw[0] && raw[0] <= '9') {
		return string(raw), nil
	}
	if len(raw) > 0 && json.Unmarshal(raw, &text) != nil {
		return "", badRequest("%s: use a number or a string", field)
	}
	return text, nil
}

// readData takes the payload: a string as its bytes, other JSON as its text.
func (d *draft) readData(m *api.BatchMessage) (err error) {
	switch {
	case len(m.Data) == 0 || string(m.Data) == "null":
		if m.DataBase64 == nil {
			return badRequest(`data is missing: an empty payload is "data":""`)
		}
		if d.Data, err = base64.StdEncoding.DecodeString(*m.DataBase64); err != nil {
			return badRequest("data_base64 is not standard base64: %.100s", err.Error())
		}
	case m.DataBase64 != nil:
		return badRequest("data and data_base64 are given: use one of them")
	case m.Data[0] == '"':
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
