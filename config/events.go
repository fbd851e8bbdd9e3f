package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Events bounds the stream from which events are copied into the queues that subscribe to them.
type Events struct {
	// How long events are stored. If a queue stays full for longer, it misses events.
	MaxAge time.Duration `yaml:"max_age" default:"72h" range:"1s 87600h"`
	// The maximum size of the stored events. The oldest are dropped first.
	MaxBytes int64 `yaml:"max_bytes" as:"size" default:"1GiB" range:"1MiB 1048576GiB"`
}

// DefaultEvents returns the bounds that apply unless a file has the section events.
func DefaultEvents() Events { return Events{MaxAge: 72 * time.Hour, MaxBytes: 1 << 30} }

// Bounds of an event's topic.
const (
	MaxTopicParts = 8
	MaxTopicBytes = 128 // it becomes the kind of a job
)

// maxSubscriptionBytes bounds [Queue.SubscriptionBytes]. All headers of a stored message together may have 64 KiB.
const maxSubscriptionBytes = 32 << 10

var topicPartForm = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// CheckTopic returns an error that says why a text cannot be the topic of an event, or nil.
func CheckTopic(topic string) error {
	if strings.ContainsAny(topic, "*>") {
		return errors.New("the topic has a wildcard: * and > are allowed only in a queue's \"subscribe\" setting")
	}
	return checkPattern(topic)
}

// checkPattern is [CheckTopic] for an item of subscribe, which may have wildcards.
func checkPattern(pattern string) error {
	parts := strings.Split(pattern, ".")
	switch {
	case len(pattern) > MaxTopicBytes:
		return fmt.Errorf("the topic has %d bytes, but the limit is %d", len(pattern), MaxTopicBytes)
	case len(parts) > MaxTopicParts:
		return fmt.Errorf("the topic has %d parts, but the limit is %d", len(parts), MaxTopicParts)
	}
	for i, part := range parts {
		switch {
		case part == ">" && i < len(parts)-1:
			return errors.New("the wildcard \">\" is not at the end of the pattern: use \">\" only as the last part")
		case part == "*", part == ">", topicPartForm.MatchString(part):
		case strings.ContainsAny(part, "*>"):
			return errors.New("the pattern mixes a wildcard with other characters: \"*\" or \">\" must be a whole part, as in orders.*")
		default:
			return errors.New("the topic is not valid: write words separated by dots, such as orders.created. A word can contain A-Z a-z 0-9 _ -")
		}
	}
	return nil
}

// SubscribesTo reports whether the queue gets the events of a topic.
func (q *Queue) SubscribesTo(topic string) bool {
	return slices.ContainsFunc(q.Subscribe, func(pattern string) bool { return SubjectsMeet(pattern, topic) })
}

// SubscriptionPatterns returns the queue's patterns in sorted order, with one pattern for each number of parts that a > can match.
func (q *Queue) SubscriptionPatterns() (patterns []string) {
	for _, pattern := range slices.Sorted(slices.Values(q.Subscribe)) {
		head, open := strings.CutSuffix(pattern, ">")
		if !open {
			patterns = append(patterns, pattern)
			continue
		}
		for ; strings.Count(head, ".") < MaxTopicParts; head += "*." {
			patterns = append(patterns, head+"*")
		}
	}
	return patterns
}

// SubscriptionBytes returns an upper bound of the bytes that NATS adds to an event when it copies it into the queue. Each copy has a
// header that lists all of the queue's patterns.
func (q *Queue) SubscriptionBytes() int {
	const once, each = 640, 64
	size := once
	for _, pattern := range q.SubscriptionPatterns() {
		size += each + len(q.Name) + len(pattern)
	}
	return size
}

// checkSubscribe compares a queue's patterns with each other, and with its other settings.
func (d *decoder) checkSubscribe(at string, q *Queue) {
	if len(q.Subscribe) == 0 {
		return
	}
	list := at + ".subscribe"
	for i, pattern := range q.Subscribe {
		for j, other := range q.Subscribe[:i] {
			d.check(d.isValid(index(list, i), index(list, j)) && SubjectsMeet(pattern, other), index(list, i),
				"%q overlaps %q, so one event could match both: remove one, or narrow it", shorten(pattern), shorten(other))
		}
	}
	d.check(q.SubscriptionBytes() > maxSubscriptionBytes, list, "the list has too many patterns that end with >: use fewer, wider patterns")
	d.check(q.Limits.MaxMessagesPerKey > 0, at+".limits.max_messages_per_key",
		"this limit cannot be combined with subscribe. One tenant that reaches the limit would block the events of all tenants. Use max_messages instead")
	d.warn(q.Limits.Overflow == OverflowRing, at+".limits.overflow", "the value \"ring\" does not apply to events. A full queue does not drop jobs to make room for an event. The event waits until the queue has room")
	d.warn(q.FairShare.KeyFrom != nil, at+".fair_share.key_from", "this setting does not apply to events: set the tenant's key when you emit each event")
}

// NATS stops copying into a stream when that is full, and starts again no sooner than copyRetry after its previous start
// (sourceConsumerRetryThreshold in nats-server). So a backlog enters at one queue's capacity for each copyRetry, however fast workers are.
const (
	copyRetry = 2 * time.Second
	// Queues below these sizes take fewer than about 1,000 small messages a second.
	fewMessages = 2000
	fewBytes    = 2 << 20
)

// warnOfSlowCopying warns of a size limit that slows down a queue's events or sources.
func (d *decoder) warnOfSlowCopying(at string, q *Queue) {
	what := "events"
	if len(q.Subscribe) == 0 {
		what = "source messages"
	}
	copies := len(q.Subscribe)+len(q.Sources) > 0
	const text = "when this queue is full, NATS retries copying only every %s. A backlog of %s then enters at about %d %s every %[1]s, " +
		"however fast the workers are: raise this limit if you need more"
	messages, bytes := q.Limits.MaxMessages, q.Limits.MaxBytes
	d.warn(copies && messages > 0 && messages < fewMessages, at+".limits.max_messages", text, copyRetry, what, messages, "jobs")
	d.warn(copies && bytes > 0 && bytes < fewBytes, at+".limits.max_bytes", text, copyRetry, what, bytes, "bytes")
}

// checkEvents refuses a source that reads the event stream of a queue that also subscribes to it.
func (d *decoder) checkEvents(c *Config) {
	stream := strings.ToUpper(c.NATS.Prefix) + "_EVENTS"
	for i, q := range c.Queues {
		for j, s := range q.Sources {
			d.check(len(q.Subscribe) > 0 && s.Stream == stream, index(index("queues", i)+".sources", j)+".stream",
				"this is Fairlead's own event stream, which the queue already reads: add a topic to the subscribe setting instead")
		}
	}
}

// UsesEvents reports whether the file has the section events, or a queue that subscribes.
func (c *Config) UsesEvents() bool { return c.Events != nil || AnySubscribes(c.Queues) }

// AnySubscribes reports whether one of the queues subscribes to events.
func AnySubscribes(queues []Queue) bool {
	for i := range queues {
		if len(queues[i].Subscribe) > 0 {
			return true
		}
	}
	return false
}
