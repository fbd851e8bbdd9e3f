package socket

import (
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

var groupIDPattern = regexp.MustCompile(`^[0-9a-f]{16}$`)

// withDeadFilters returns the names of the query parameters that filter dead letters, followed by the given extra
// names.
func withDeadFilters(others ...string) []string {
	return append([]string{"id", "key", "reason", "kind", "since", "until", "error", "group"}, others...)
}

// deadQuery parses and validates the query parameters that filter dead letters. It rejects an empty filter, which
// probably comes from an unset variable and would select everything. The exception is an empty reason, which matches
// any reason.
func (p *parameters) deadQuery(defaultMax int) (api.DeadQuery, error) {
	now := time.Now()
	q := api.DeadQuery{
		ID: p.id(), Key: p.key(), Reason: p.Get("reason"), Kind: p.kind(), Max: p.integer("max", 1, maxDead, defaultMax), After: p.Get("after"),
		Since: p.timeOrAgo("since", now), Until: p.timeOrAgo("until", now), Error: p.Get("error"), Group: p.Get("group"),
	}
	switch {
	case p.err != nil:
		return q, p.err
	case q.Reason != "" && !slices.Contains(api.DeadReasons(), q.Reason):
		return q, unknownReason(q.Reason)
	case p.Has("error") && q.Error == "":
		return q, badRequest(`the "error" filter is empty: give a part of the error's text, or leave the filter out`)
	case p.Has("group") && !groupIDPattern.MatchString(q.Group):
		return q, badRequest("group=%.64q is not the id of a group: use an id from the summary of dead letters", q.Group)
	case !q.Until.IsZero() && q.Since.After(q.Until):
		return q, badRequest("the \"since\" time (%s) is after the \"until\" time (%s), so nothing can match", q.Since.UTC().Format(time.RFC3339), q.Until.UTC().Format(time.RFC3339))
	}
	return q, nil
}

func unknownReason(reason string) error {
	return badRequest(`the reason %.64q is unknown: use one of %s. To select by the text of the error, use the "error" filter`, reason, strings.Join(api.DeadReasons(), ", "))
}

// timeOrAgo parses the named parameter as a time, or as a duration before now. It returns the zero time if the
// parameter is absent.
func (p *parameters) timeOrAgo(name string, now time.Time) time.Time {
	if p.err != nil || !p.Has(name) {
		return time.Time{}
	}
	t, err := parse.TimeOrAgo(p.Get(name), now)
	if err != nil {
		p.err = badRequest("%s=%.64q: %v", name, p.Get(name), err)
	}
	return t
}

// deadRetryBody is the JSON body of a request to retry dead letters. Its fields shadow those of the embedded
// api.DeadRetry, so that an empty filter can be told from an absent one.
type deadRetryBody struct {
	api.DeadRetry
	Since *string         `json:"since"`
	Until json.RawMessage `json:"until"` // a time (string), or a cursor from an earlier response (number)
	Error *string         `json:"error"`
	Group *string         `json:"group"`
}

// request validates the body's filters by the same rules as query parameters, and returns the resulting retry request.
func (b *deadRetryBody) request() (api.DeadRetry, error) {
	r := b.DeadRetry
	var until *string
	if len(b.Until) > 0 && json.Unmarshal(b.Until, &r.Until) != nil && json.Unmarshal(b.Until, &until) != nil {
		return r, badRequest(`"until" is not valid. Send a time or duration as a string. To continue an earlier call, send the "until" number from its response`)
	}
	// As a cursor, a number that is as large as a Unix time would limit nothing.
	if _, err := parse.Time(strconv.FormatUint(r.Until, 10)); err == nil && r.From == 0 {
		return r, badRequest(`"until" looks like a Unix time: send the time as a string. Send a number only to pass back the "until" cursor from an earlier response`)
	}
	filters := parameters{Values: url.Values{}}
	for name, value := range map[string]*string{"key": r.Key, "since": b.Since, "until": until, "error": b.Error, "group": b.Group} {
		if value != nil {
			filters.Set(name, *value)
		}
	}
	for name, value := range map[string]string{"id": r.ID, "reason": r.Reason, "kind": r.Kind} {
		if value != "" {
			filters.Set(name, value)
		}
	}
	q, err := filters.deadQuery(0)
	r.ID, r.Kind, r.Since, r.DiedUntil, r.Error, r.Group = q.ID, q.Kind, q.Since, q.Until, q.Error, q.Group
	return r, err
}
