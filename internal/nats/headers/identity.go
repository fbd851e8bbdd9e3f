package headers

import (
	"fmt"
	"net/textproto"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
)

// Kind says what a job does, and Dedup how its id suppresses duplicates. Both have the same name on the socket and in
// the stream.
const (
	Kind  = api.HeaderKind
	Dedup = api.HeaderDedup // stored only if the job has an id and the mode is not the default
)

// ParseKind validates the value of the [Kind] header, and returns it without surrounding spaces. On an error it returns
// "", which means that the job has no kind.
func ParseKind(value string) (string, error) {
	kind := textproto.TrimString(value)
	switch {
	case len(kind) > api.MaxKind:
		return "", fmt.Errorf("the job's kind has %d bytes, but the limit is %d", len(kind), api.MaxKind)
	case !utf8.ValidString(kind):
		return "", fmt.Errorf("the job's kind %q is not valid UTF-8", kind)
	case strings.ContainsFunc(kind, unicode.IsControl):
		return "", fmt.Errorf("the job's kind %q has a control character: remove that character", kind)
	}
	return kind, nil
}

// ParseDedup parses the value of the [Dedup] header, ignoring case. On an error it returns the default,
// [api.DedupWindow].
func ParseDedup(value string) (api.Dedup, error) {
	switch dedup := api.Dedup(strings.ToLower(textproto.TrimString(value))); dedup {
	case api.DedupWindow, api.DedupUnfinished, api.DedupNone:
		return dedup, nil
	default:
		return api.DedupWindow, fmt.Errorf("the dedup option %.32q is not valid: use \"window\", \"unfinished\" or \"none\"", value)
	}
}

// DedupOf returns the dedup mode of a job that an agent has stored, which says for how long the job's id blocks
// duplicates. The default is [api.DedupWindow].
func DedupOf(h nats.Header) api.Dedup {
	if len(h[Dedup]) == 0 {
		return api.DedupWindow
	}
	dedup, _ := ParseDedup(h[Dedup][0])
	return dedup
}

// HasWindow reports whether JetStream's dedup window applies to the id of a job that an agent has stored. That is so if
// the job has an id, and either uses the default dedup mode or replaces other jobs.
func HasWindow(h nats.Header) bool {
	return len(h[ID]) > 0 && (DedupOf(h) == api.DedupWindow || len(h[Replace]) > 0)
}

// StandIn marks a placeholder message that is not a job. The placeholder reserves a delayed job's id in the queue's
// stream. It is stored as already expired, so that agents of every version drop it.
const StandIn = "Fairlead-Stand-In"
