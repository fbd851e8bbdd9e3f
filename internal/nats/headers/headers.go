package headers

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/base/payload"
)

// Names of headers.
const (
	Weight    = "Fairlead-Weight"
	Plan      = "Fairlead-Plan"
	ID        = "Fairlead-Id"
	Replace   = "Fairlead-Replace" // a queue.Replacement as JSON
	Expires   = "Fairlead-Expires"
	Delayed   = "Fairlead-Delayed"
	Published = "Fairlead-Published" // when a delayed job was published, by its agent's clock
	// Stored is the server's time just before it stored a delayed job, in Unix milliseconds. The job's copy does not have it.
	Stored = "Fairlead-Stored"
	// Revived marks the copy of a delayed job that NATS seems to have brought back, and its dead letter.
	Revived = "Fairlead-Revived"
	// Steps is set on a retried dead letter. It names the earlier job whose steps this job continues.
	Steps       = "Fairlead-Steps"
	ContentType = "Content-Type"
	// MsgID is the header by which JetStream detects duplicates.
	MsgID = "Nats-Msg-Id"
	// TTL is the header that tells JetStream when to remove a message by itself.
	TTL = "Nats-TTL"

	// RetryMark starts the MsgID of a job that was created by retrying a dead letter. It cannot collide with a
	// publisher's id, because it is not a valid key escape: those are in upper case.
	RetryMark = "=dead:"

	sizeHeader     = "Fairlead-Size"
	encodingHeader = "Content-Encoding"
	ownPrefix      = "Fairlead-"
)

// Fields holds the parsed headers of a stored job.
type Fields struct {
	Weight      fairshare.Weight // 0 if the header is missing or invalid
	Unusable    bool             // the weight header is present but invalid
	ID          string
	Kind        string // "" if the header is missing or invalid
	Lock        string // decoded; "" if the job has no lock
	LockLimit   int    // 0 unless it is above the default of 1
	ContentType string
	Headers     map[string]string // the application's headers, with lower-case names; never nil
	Delayed     string            // the handle that the job had while it was delayed
	DeadRetry   bool              // the job was created by retrying a dead letter
	StepsOf     string            // the value of [Steps]; "" if the job was copied from a source
	Compressed  bool
	Size        int64 // the payload's size before compression; 0 if unknown

	Cost                *int64        // nil if the header is missing or invalid
	Timeout             time.Duration // 0 if the header is missing or invalid
	BadCost, BadTimeout error         // why the header is invalid

	// Only the queue's leader acts on the following fields.
	Plan        string
	PublishedAt time.Time // set for a job that is or was delayed; zero if unknown
	ExpiresAt   time.Time // zero if the job has no TTL of its own
	StoredAt    time.Time // the value of [Stored]; zero if unknown
	Revived     bool
	StandIn     string // the delayed job's id that this placeholder reserves; "" for a job
	Replacement string // the value of [Replace]; "" if the job was copied from a source
}

var noHeaders = map[string]string{}

// Read parses the headers of a stored job. Fairlead's own headers become typed fields, and the application's go into
// Fields.Headers.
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

// ReadOwn is like [Read], but parses only Fairlead's own headers and leaves Fields.Headers empty.
func ReadOwn(h nats.Header) Fields {
	f := Fields{Headers: noHeaders}
	f.read(h, nil)
	return f
}

// read parses stored headers into f, for both Read and ReadOwn. It passes each of the application's headers to the
// callback, unless the callback is nil.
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
		case hasPrefixFold(name, originPrefix): // the origin of a job that an agent has copied
			set(strings.ToLower(name), value)
		case applicationName(name) != "":
			set(applicationName(name), value)
		case IsOwn(name): // see Unheeded
		default: // includes any other Content-Encoding, which the application handles
			set(strings.ToLower(name), value)
		}
	}
	if IsSourced(h) { // these headers refer to jobs of the source stream
		f.Replacement, f.StepsOf = "", ""
	}
}

// readOwn parses one Fairlead-* header into its field of f. It returns false if f has no field for that header.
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
	case name == Stored:
		if ms, err := strconv.ParseInt(value, 10, 64); err == nil {
			f.StoredAt = time.UnixMilli(ms).UTC()
		}
	case name == Revived:
		f.Revived = true
	case name == Steps:
		f.StepsOf = value
	case name == StandIn:
		f.StandIn = cmp.Or(value, "?")
	default:
		return false
	}
	return true
}

// Copy returns a copy of h for a message that goes into another stream. It omits the server's Nats-* headers and the
// headers whose names are given. If the message came from a source stream, the copy records that origin in
// fairlead-source-* headers.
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

// isNATSHeader reports whether a header name starts with Nats-, which marks headers for or from the server.
func isNATSHeader(name string) bool { return hasPrefixFold(name, "Nats-") }

// Matters reports whether the queue's leader must pass a header on to the agent that delivers the job. The server's
// Nats-* headers are not needed, except for Nats-Stream-Source. All other headers are needed.
func Matters(name string) bool { return !isNATSHeader(name) || strings.EqualFold(name, originHeader) }

// MarksDeadRetry reports whether a header marks its job as created by retrying a dead letter.
func MarksDeadRetry(name, value string) bool {
	return name == MsgID && strings.HasPrefix(value, RetryMark)
}

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}

// expiryMargin is how long after a job's expiry JetStream removes the message by itself. Until then the message stays
// in the stream, so a worker that is running the job when it expires can still settle it. The margin must be longer
// than any job runs.
const expiryMargin = 24 * time.Hour

// SetExpiry sets the header that stops a job from being delivered after the given expiry time. It also sets a Nats-TTL
// header, so that JetStream removes the message later if no agent does.
//
// That TTL is never shorter than the given dedup window. The message must outlast the window, because a restarted
// server remembers only the ids of messages that are still stored.
func SetExpiry(h nats.Header, at, now time.Time, window time.Duration) {
	h[Expires] = []string{at.UTC().Format(time.RFC3339Nano)}
	left := max(max(at.Sub(now), 0)+expiryMargin, window)
	h[TTL] = []string{strconv.FormatInt(int64((left+time.Second-1)/time.Second), 10)} // in whole seconds
}

// ParseExpiry parses the value of the [Expires] or [Published] header. It returns the zero time if the value is empty
// or invalid.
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

// KeepAfterExpiry removes the header with which JetStream would delete an expired job by itself. Use it for a queue with
// steps. Such a job can run long after its TTL, and its message is read again after each pause.
func KeepAfterExpiry(h nats.Header) { delete(h, TTL) }
