package names

import (
	"strconv"
	"strings"
	"time"
)

// EventStream is the stream that stores all events.
func (n Names) EventStream() string { return n.upper + "_EVENTS" }

// EventPrefix begins the subjects of that stream.
func (n Names) EventPrefix() string { return n.prefix + ".e." }

// Event is the subject of an event. token is its tenant's encoded key.
func (n Names) Event(token, topic string) string { return n.EventPrefix() + token + "." + topic }

// EventFilter matches the events of all tenants whose topics match a pattern.
func (n Names) EventFilter(pattern string) string { return n.Event("*", pattern) }

// EventClaim is the subject of the messages that hold the ids of events. It has no topic, so no filter matches it.
func (n Names) EventClaim() string { return n.EventPrefix() + "id" }

// subscriptionPrefix begins the last token of a subscription's label. No encoded key begins so.
const subscriptionPrefix = "=subscribed-"

// SubscriptionLabel is a filter that matches no event. It is the first filter of a queue's subscription, and so part of the header by
// which NATS says where a copy came from. It also makes NATS take a subscription for new that was removed and added again.
func (n Names) SubscriptionLabel(created time.Time) string {
	return n.EventPrefix() + subscriptionPrefix + strconv.FormatInt(created.UnixMicro(), 36)
}

// IsSubscriptionLabel reports whether a filter is a [Names.SubscriptionLabel], under any prefix.
func IsSubscriptionLabel(filter string) bool {
	return strings.Contains(filter, ".e."+subscriptionPrefix)
}
