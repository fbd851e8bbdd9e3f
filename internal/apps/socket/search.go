package socket

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/selection"
)

const searchHint = `send {"contains":"4711"}, and the other filters as query parameters`

// withFilters returns the names of the query parameters that select both jobs and dead letters, followed by the given names.
func withFilters(others ...string) []string {
	return append([]string{"id", "key", "reason", "kind", "since", "until", "error", "group"}, others...)
}

// jobQuery parses and validates the query parameters that select jobs, and adds them to q. The route decides which of
// them a request may have.
func (p *parameters) jobQuery(q api.JobQuery) (api.JobQuery, error) {
	q.ID, q.Key, q.Kind, q.After = p.id(), p.key(), p.kind(), p.Get("after")
	q.Retries, q.WithoutPaused = p.flag("retries"), p.flag("without_paused")
	if p.err != nil {
		return q, p.err
	}
	if err := selection.Read(&q, p.Values, time.Now()); err != nil {
		return q, badRequest("%v", err)
	}
	return q, nil
}

// searchText is the field "contains" of a request's body. It refuses an empty text and null, which probably come from an
// unset variable and would select everything.
type searchText string

// UnmarshalJSON accepts a JSON string or number, and stores its text.
func (s *searchText) UnmarshalJSON(raw []byte) error {
	var text string
	if json.Unmarshal(raw, &text) != nil && json.Unmarshal(raw, new(json.Number)) == nil {
		text = string(raw)
	}
	*s = searchText(text)
	return selection.CheckText(text)
}

// readSearch returns the text in the body of a POST, which must have one. It returns "" for a GET.
func (x *exchange) readSearch() (string, error) {
	if x.r.Method == http.MethodGet {
		return "", nil
	}
	text, err := x.readOptionalSearch()
	if err == nil && text == "" {
		err = badRequest("the request has no text to search for: %s", searchHint)
	}
	return text, err
}

// readOptionalSearch returns the text in the request's body, or "" if there is none.
func (x *exchange) readOptionalSearch() (string, error) {
	var body struct {
		Contains searchText `json:"contains"`
	}
	err := x.readOptionalCommand(&body, searchHint)
	return string(body.Contains), err
}

// withoutSearchText returns a valid JSON command for the log. A search's text is as sensitive as a payload.
func withoutSearchText(command []byte) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(command, &fields) != nil {
		return command // it is no object, so it has no such field
	}
	hidden := false
	for name := range fields { // order does not matter
		if strings.EqualFold(name, "contains") { // as the decoder matches it
			fields[name], hidden = json.RawMessage(`"(hidden)"`), true
		}
	}
	if !hidden {
		return command
	}
	var b bytes.Buffer
	_ = json.NewEncoder(&b).Encode(fields) // cannot fail: the values were just decoded
	return bytes.TrimSpace(b.Bytes())
}
