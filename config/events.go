package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Events sets the retention limits of the stream that stores events. Subscribed queues copy their events from that
// stream.
type Events struct {
	// How long events are stored. If a queue stays full for longer, it misses events.
	MaxAge time.Duration `yaml:"max_age" default:"72h" range:"1s 87600h"`
	// The maximum size of the stored events. The oldest are dropped first.
	MaxBytes int64 `yaml:"max_bytes" as:"size" default:"1GiB" range:"1MiB 1048576GiB"`
}

// DefaultEvents returns the limits that apply if the configuration has no events section.
func DefaultEvents() Events { return Events{MaxAge: 72 * time.Hour, MaxBytes: 1 << 30} }

// The limits on the size of an event's topic.
const (
	MaxTopicParts = 8
	MaxTopicBytes = 128 // the topic becomes the job's kind, which has this limit
)

// maxSubscriptionBytes is the upper limit for [Queue.SubscriptionBytes]. It keeps a stored message's headers within
// their total limit of 64 KiB.
const maxSubscriptionBytes = 32 << 10

var topicPartForm = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// CheckTopic returns an error if topic is not a valid topic for an event. Wildcards are not allowed.
func CheckTopic(topic string) error {
	if strings.ContainsAny(topic, "*>") {
		return errors.New("the topic has a wildcard: * and > are allowed only in a queue's \"subscribe\" setting")
	}
	return checkPattern(topic)
}

// checkPattern returns an error if pattern is not a valid item of a queue's subscribe setting. A pattern is a topic
// that may contain the wildcards * and >.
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

// SubscribesTo reports whether topic matches one of the queue's subscribe patterns.
func (q *Queue) SubscribesTo(topic string) bool {
	return slices.ContainsFunc(q.Subscribe, func(pattern string) bool { return SubjectsMeet(pattern, topic) })
}

// SubscriptionPatterns returns the queue's subscribe patterns in sorted order. It expands a trailing > into one pattern
// for each possible number of parts, so a.> becomes a.*, a.*.* and so on.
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

// SubscriptionBytes returns an upper bound on the header bytes that NATS adds when it copies an event into the queue.
// Each copy has a header that lists all of the queue's patterns.
func (q *Queue) SubscriptionBytes() int {
	const once, each = 640, 64
	size := once
	for _, pattern := range q.SubscriptionPatterns() {
		size += each + len(q.Name) + len(pattern)
	}
	return size
}

// checkSubscribe reports subscribe patterns that overlap or are too numerous, and queue settings that conflict with a
// subscription.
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
	d.warn(q.Limits.Overflow == OverflowRing, at+".limits.overflow", "the value \"ring\" does not apply to events. A full queue drops no job for an event. The event waits until the queue has free capacity")
	d.warn(q.FairShare.KeyFrom != nil, at+".fair_share.key_from", "this setting does not apply to events: set the tenant's key when you emit each event")
}

// NATS stops copying messages into a full stream. It restarts no sooner than copyRetry after its previous start
// (sourceConsumerRetryThreshold in nats-server). A backlog therefore enters at no more than one queue capacity per
// copyRetry, however fast the workers are.
const (
	copyRetry = 2 * time.Second
	// A queue with a limit below these sizes receives fewer than about 1,000 small messages a second.
	fewMessages = 2000
	fewBytes    = 2 << 20
)

// warnOfSlowCopying warns if a queue's size limit is so small that it slows the copying of events or source messages
// into the queue.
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

// checkEvents reports a problem if a queue subscribes to events and also lists the event stream as a source.
func (d *decoder) checkEvents(c *Config) {
	stream := strings.ToUpper(c.NATS.Prefix) + "_EVENTS"
	for i, q := range c.Queues {
		for j, s := range q.Sources {
			d.check(len(q.Subscribe) > 0 && s.Stream == stream, index(index("queues", i)+".sources", j)+".stream",
				"this is Fairlead's own event stream, which the queue already reads: add a topic to the subscribe setting instead")
		}
	}
}

// UsesEvents reports whether the configuration has an events section, or a queue that subscribes to events.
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
