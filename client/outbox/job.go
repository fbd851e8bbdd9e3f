package outbox

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/base/relaywatch"
)

// Job is a job for [Outbox.Publish]. Create one with [NewJob] or [NewTypedJob].
type Job struct {
	queue   string
	message client.Message
	err     error // why a typed job's payload is not valid
}

// NewJob returns the job that [client.Publish] would store for the same arguments. m.Data must be JSON, and
// m.ContentType defaults to application/json.
func NewJob(queue string, m client.Message) Job { return Job{queue: queue, message: m} }

// NewTypedJob returns the job that [client.JobDefinition.Publish] would store for the same arguments. If the payload is
// not valid, [Outbox.Publish] returns an error that wraps [client.ErrInvalidPayload]. The job goes to the agent of the
// relay, even if the definition has a client of its own.
func NewTypedJob[In, Out any](definition client.JobDefinition[In, Out], payload In, options client.Message) Job {
	m, err := definition.Message(payload, options)
	return Job{queue: definition.Queue(), message: m, err: err}
}

// columns checks the job, and returns its queue, tenant, payload and options.
func (j *Job) columns() (none [4]string, err error) {
	if j.err != nil {
		return none, j.err
	}
	options, err := encodeOptions(j.message)
	if err = errors.Join(err, checkJob(j.queue, &j.message)); err != nil {
		return none, err
	}
	return [4]string{j.queue, j.message.Key, string(j.message.Data), options}, nil
}

// encodeOptions returns the fields of m's batch line that have no column of their own, as a JSON object.
func encodeOptions(m client.Message) (string, error) {
	m.Data, m.Key = nil, ""
	var line bytes.Buffer
	if err := m.WriteBatchLine(&line); err != nil {
		return "", err
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(line.Bytes(), &fields); err != nil {
		return "", err
	}
	delete(fields, "data_base64")
	if len(m.Headers) == 0 {
		delete(fields, "headers")
	}
	options, err := json.Marshal(fields)
	return string(options), err
}

// row is a job as the table holds it. Any program may have written it.
type row struct {
	id, queue, tenant string
	payload, options  []byte
	oversized         bool // the row is too large for any job, so its payload and options were not read
	delayed           bool // the job has a delay or a start time; set by writeLine
	// ownID is the id in the options, if another job with that id makes this one a duplicate. writeLine sets it, and kind.
	ownID, kind string
}

// size returns how much of maxBatchBytes the row uses in a batch of the usual length.
func (r *row) size() int { return r.sizeAmong(maxBatchRows) }

// sizeAmong is like size, in a batch of at most the given number of rows. A small row counts as larger, so that one budget
// limits both the bytes and the rows of a batch.
func (r *row) sizeAmong(rows int) int {
	if r.oversized {
		return maxBatchBytes
	}
	return max(len(r.payload)+len(r.options), (maxBatchBytes+rows-1)/rows)
}

// writeLine appends the row's line of a batch to lines. Its options override the values from its other columns.
func (r *row) writeLine(lines *bytes.Buffer) error {
	if r.oversized {
		return &api.Error{Code: api.CodePayloadTooLarge, Message: "as text, the row is too large for any job: delete it, and make the payload smaller, or write its numbers with large exponents as strings"}
	}
	options, err := r.decodeOptions()
	if err = cmp.Or(r.checkNames(), err); err != nil {
		return err
	}
	line := map[string]any{"key": r.tenant, "id": r.id, "content_type": api.TypeJSON, "data_base64": r.payload}
	for name, value := range options {
		switch {
		case string(value) == "null", name == "id" && strings.Trim(string(value), `" `) == "":
			delete(options, name) // the option is not set, so it must not remove the row's id
		case isSeconds(name, value):
			line[name] = string(value) + "s"
		default:
			line[name] = value
		}
	}
	r.delayed = options["delay"] != nil || options["at"] != nil
	// The time may pass between two publishes of the row. By default, the agent would not compare the second job, which
	// is due, with the first, which was delayed.
	if options["at"] != nil && options["id"] == nil && options["dedup"] == nil && options["replace"] == nil {
		line["dedup"] = api.DedupWindow
	}
	r.applyDedup(line, options)
	return json.NewEncoder(lines).Encode(line)
}

func invalidRow(format string, args ...any) error {
	return &api.Error{Code: api.CodeBadRequest, Message: fmt.Sprintf(format, args...)}
}

// checkNames returns an error if the row's queue or tenant cannot be sent to an agent.
func (r *row) checkNames() error {
	switch {
	case len(r.queue) >= maxNameLength, len(r.tenant) >= maxNameLength:
		return invalidRow("the queue or the tenant has %d bytes or more: correct the row, or delete it", maxNameLength)
	case !utf8.ValidString(r.queue) || !utf8.ValidString(r.tenant): // JSON would change them
		return invalidRow("the queue or the tenant is not valid UTF-8")
	}
	return nil
}

// decodeOptions returns the row's options. Some drivers encode a text again when they send it to a JSON column, so the object
// may be within a string. The payload may then have been encoded again too.
func (r *row) decodeOptions() (options map[string]json.RawMessage, err error) {
	if json.Unmarshal(r.options, &options) == nil {
		return options, nil
	}
	var inner, payload string
	if json.Unmarshal(r.options, &inner) != nil || json.Unmarshal([]byte(inner), &options) != nil {
		return nil, invalidRow("the options %.64q are not a JSON object", r.options)
	}
	hasData := options["data_base64"] != nil && string(options["data_base64"]) != "null"
	if !hasData && json.Unmarshal(r.payload, &payload) == nil && json.Valid([]byte(payload)) {
		return nil, invalidRow("the options were encoded as JSON twice, and so the payload may be a string or the JSON within it: " +
			"insert both values as $1::text::jsonb, and correct this row")
	}
	return options, nil
}

// applyDedup gives the line the row's id as its token if the job's id cannot recognise a repeat of the row. It also notes
// whether another job can make this one a duplicate.
func (r *row) applyDedup(line map[string]any, options map[string]json.RawMessage) {
	text := func(name string) string { return strings.Trim(string(options[name]), `" `) }
	headers := map[string]json.RawMessage{}
	if replaces, err := parse.Bool(cmp.Or(text("replace"), "false")); replaces || err != nil {
		return
	}
	if options["headers"] != nil && json.Unmarshal(options["headers"], &headers) != nil {
		return // the agent names the mistake
	}
	hasToken := slices.ContainsFunc(slices.Collect(maps.Keys(headers)), func(name string) bool { return strings.EqualFold(name, api.OnceHeader) })
	dedup := api.Dedup(strings.ToLower(text("dedup")))
	if dedup == api.DedupUnfinished || dedup != api.DedupNone && !hasToken {
		r.ownID, r.kind = text("id"), text("kind")
	}
	if !hasToken && (dedup == api.DedupNone || dedup == api.DedupUnfinished) {
		headers[api.OnceHeader], _ = json.Marshal(r.id) // cannot fail: a string
		line["headers"] = headers
	}
}

// maxShownName is the most bytes of a queue or a tenant in a message. No valid name is longer.
const maxShownName = 128

// shown returns the row as messages name it.
func (r *row) shown() relaywatch.Row {
	cut := func(name string) string {
		if len(name) <= maxShownName {
			return name
		}
		return strings.ToValidUTF8(name[:maxShownName], "") + "…"
	}
	return relaywatch.Row{ID: r.id, Queue: cut(r.queue), Tenant: cut(r.tenant)}
}

// isSeconds reports whether an option is a duration without a unit. Rows for the Python client may have those, but the
// agent refuses them.
func isSeconds(name string, value json.RawMessage) bool {
	isDuration := name == "delay" || name == "ttl" || name == "timeout" || name == "replace"
	return isDuration && string(value) != "0" && value[0] >= '0' && value[0] <= '9'
}
