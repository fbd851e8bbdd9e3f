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

// Headers that say what a job does, and what its id means. They are the same on the socket and in the stream.
const (
	Kind  = api.HeaderKind
	Dedup = api.HeaderDedup // stored only beside an id, and only if it is not the default
)

// ParseKind reads a kind, without the spaces around it. After an error it returns "", which is no kind.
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

// ParseDedup reads the value of [Dedup], in any case. After an error it returns [api.DedupWindow].
func ParseDedup(value string) (api.Dedup, error) {
	switch dedup := api.Dedup(strings.ToLower(textproto.TrimString(value))); dedup {
	case api.DedupWindow, api.DedupUnfinished, api.DedupNone:
		return dedup, nil
	default:
		return api.DedupWindow, fmt.Errorf("the dedup option %.32q is not valid: use \"window\", \"unfinished\" or \"none\"", value)
	}
}

// KindOf returns the kind of a message that an agent has stored; "" if it has none.
func KindOf(h nats.Header) string {
	kind, _ := ParseKind(h.Get(Kind))
	return kind
}

// DedupOf returns what the id means of a message that an agent has stored.
func DedupOf(h nats.Header) api.Dedup {
	if len(h[Dedup]) == 0 {
		return api.DedupWindow
	}
	dedup, _ := ParseDedup(h[Dedup][0])
	return dedup
}

// HasWindow reports whether JetStream suppresses the id of a message that an agent has stored.
func HasWindow(h nats.Header) bool {
	return len(h[ID]) > 0 && (DedupOf(h) == api.DedupWindow || len(h[Replace]) > 0)
}

// StandIn marks a message that is no job. It has the id of a delayed job, holds that in the queue's stream, and has expired, so that
// every version drops it.
const StandIn = "Fairlead-Stand-In"
