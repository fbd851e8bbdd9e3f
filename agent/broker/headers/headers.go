package headers

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/payload"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/parse"
)

// Names of headers.
const (
	Weight      = "Fairlead-Weight"
	Plan        = "Fairlead-Plan"
	ID          = "Fairlead-Id"
	Replace     = "Fairlead-Replace" // a queue.Replacement as JSON
	Expires     = "Fairlead-Expires"
	Delayed     = "Fairlead-Delayed"
	Published   = "Fairlead-Published" // when a delayed message was, by its agent's clock
	ContentType = "Content-Type"
	// MsgID is what JetStream tells duplicates by.
	MsgID = "Nats-Msg-Id"
	// TTL tells JetStream when to remove a message by itself.
	TTL = "Nats-TTL"

	// RetryMark begins the MsgID of a dead letter's retried copy. It is no escape, because those are in upper case, so that it cannot
	// meet the id of any publisher.
	RetryMark = "=dead:"

	sizeHeader     = "Fairlead-Size"
	encodingHeader = "Content-Encoding"
	ownPrefix      = "Fairlead-"
)

// Fields are the headers of a stored message, parsed.
type Fields struct {
	Weight      fairshare.Weight // 0 when there is none, or an unusable one
	Unusable    bool             // there is a weight that cannot be used
	ID          string
	Kind        string // "" when there is none, or an unusable one
	Lock        string // decoded; "" when there is none
	LockLimit   int    // 0 unless it is above the default of 1
	ContentType string
	Headers     map[string]string // of the application, names in lower case; never nil
	Delayed     string            // the handle that it had when it was delayed
	DeadRetry   bool              // it is a dead letter's retried copy
	Compressed  bool
	Size        int64 // of the payload before it was compressed; 0 when that is not said

	Cost                *int64        // nil when there is none, or an unusable one
	Timeout             time.Duration // 0 when there is none, or an unusable one
	BadCost, BadTimeout error         // why the header cannot be used

	// Only the queue's leader acts on the rest.
	Plan        string
	PublishedAt time.Time // of a message that is or was delayed; zero when that is not said
	ExpiresAt   time.Time // zero when it has no TTL of its own
	StandIn     string    // the id that it holds for a delayed job; "" when it is a job
	Replacement string    // the value of [Replace]; "" when a source has brought the message
}

var noHeaders = map[string]string{}

// Read parses stored headers, and separates Fairlead's from the application's.
func Read(h nats.Header) Fields {
	f := Fields{Headers: noHeaders}
	f.read(h, func(name, value string) {
		if len(f.Headers) == 0 {
			f.Headers = make(map[string]string, len(h)+2)
		}
		f.Headers[name] = value
	})
	return f
}

// ReadOwn is [Read] for a caller that needs none of the application's headers. It leaves Fields.Headers empty.
func ReadOwn(h nats.Header) Fields {
	f := Fields{Headers: noHeaders}
	f.read(h, nil)
	return f
}

// read is the one parser of stored headers. It passes those of the application to set, unless that is nil.
func (f *Fields) read(h nats.Header, set func(name, value string)) {
	for name, values := range h {
		if len(values) == 0 {
			continue
		}
		value := values[0]
		switch {
		case name == MsgID:
			f.DeadRetry = MarksDeadRetry(name, value)
		case IsOwn(name) && f.readOwn(name, value):
		case strings.EqualFold(name, ContentType):
			f.ContentType = value
		case strings.EqualFold(name, encodingHeader) && strings.EqualFold(strings.TrimSpace(value), payload.Encoding):
			f.Compressed = true
		case set == nil:
		case strings.EqualFold(name, originHeader):
			readOrigin(value, set)
		case isNATSHeader(name):
		case hasPrefixFold(name, originPrefix): // of a message that was moved
			set(strings.ToLower(name), value)
		case applicationName(name) != "":
			set(applicationName(name), value)
		case IsOwn(name): // see Unheeded
		default: // also any other encoding, which is the application's business
			set(strings.ToLower(name), value)
		}
	}
	if IsSourced(h) { // what it says of other jobs is about another stream
		f.Replacement = ""
	}
}

// readOwn parses one Fairlead-* header, and reports whether it has a field.
func (f *Fields) readOwn(name, value string) bool {
	switch {
	case strings.EqualFold(name, ID):
		f.ID = value
	case strings.EqualFold(name, Kind):
		f.Kind, _ = ParseKind(value)
	case strings.EqualFold(name, Lock):
		f.Lock, _ = ParseLock(value)
	case strings.EqualFold(name, LockLimit):
		f.LockLimit, _ = ParseLockLimit(value)
	case strings.EqualFold(name, Weight):
		weight, err := parse.Weight(value)
		f.Weight, f.Unusable = weight, err != nil
	case strings.EqualFold(name, Cost):
		f.Cost, f.BadCost = ParseCost(value)
	case strings.EqualFold(name, Timeout):
		f.Timeout, f.BadTimeout = ParseTimeout(value)
	case strings.EqualFold(name, sizeHeader):
		f.Size, _ = strconv.ParseInt(value, 10, 64)
	case strings.EqualFold(name, Plan):
		f.Plan = value
	case strings.EqualFold(name, Delayed):
		f.Delayed = value
	case strings.EqualFold(name, Published):
		f.PublishedAt = ParseExpiry(value)
	case strings.EqualFold(name, Expires):
		f.ExpiresAt = ParseExpiry(value)
	case name == Replace:
		f.Replacement = value
	case name == StandIn:
		f.StandIn = cmp.Or(value, "?")
	default:
		return false
	}
	return true
}

// Copy returns the headers without the server's own, and without those that are named: for a message that goes into another stream. Where
// it came from, if a source brought it, stays with it.
func Copy(h nats.Header, without ...string) nats.Header {
	c := make(nats.Header, len(h)+4)
next:
	for name, values := range h {
		if strings.EqualFold(name, originHeader) && len(values) > 0 {
			readOrigin(values[0], func(name, value string) { c[name] = []string{value} })
		}
		if isNATSHeader(name) {
			continue
		}
		for _, w := range without {
			if strings.EqualFold(name, w) {
				continue next
			}
		}
		c[name] = values
	}
	return c
}

// isNATSHeader reports whether a header is for the server, or from it.
func isNATSHeader(name string) bool { return hasPrefixFold(name, "Nats-") }

// Matters reports whether a header says anything to whoever works on a message: most of the server's do not.
func Matters(name string) bool { return !isNATSHeader(name) || strings.EqualFold(name, originHeader) }

// MarksDeadRetry reports whether a header says that its message is a retried dead letter.
func MarksDeadRetry(name, value string) bool {
	return name == MsgID && strings.HasPrefix(value, RetryMark)
}

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}

// expiryMargin is how much later than a message expires JetStream removes it by itself. Until then it is in the stream, so that an app that
// works on it when its time is over can still settle it: this has to be longer than any work.
const expiryMargin = 24 * time.Hour

// SetExpiry writes until when a message may be delivered. It also lets JetStream remove the message by itself, should nobody ask for it,
// but not within window: a restarted server knows only the ids of the messages that it has.
func SetExpiry(h nats.Header, at, now time.Time, window time.Duration) {
	h[Expires] = []string{at.UTC().Format(time.RFC3339Nano)}
	left := max(max(at.Sub(now), 0)+expiryMargin, window)
	h[TTL] = []string{strconv.FormatInt(int64((left+time.Second-1)/time.Second), 10)} // in whole seconds
}

// ParseExpiry reads the value of [Expires] or [Published]. One that cannot be read is the zero time.
func ParseExpiry(value string) time.Time {
	if value == "" {
		return time.Time{}
	}
	at, err := parse.Time(value)
	if err != nil {
		return time.Time{}
	}
	return at
}
