package names

import (
	"strconv"
	"strings"
	"time"
)

// EventStream returns the name of the stream that stores all events.
func (n Names) EventStream() string { return n.upper + "_EVENTS" }

// EventPrefix returns the prefix of all subjects in the event stream.
func (n Names) EventPrefix() string { return n.prefix + ".e." }

// Event returns the subject of an event with the given topic. token is the tenant's encoded key.
func (n Names) Event(token, topic string) string { return n.EventPrefix() + token + "." + topic }

// EventFilter returns a subject filter for the events of all tenants whose topic matches pattern.
func (n Names) EventFilter(pattern string) string { return n.Event("*", pattern) }

// EventClaim returns the subject of the messages that reserve event ids. It has no topic token, so no event filter
// matches it.
func (n Names) EventClaim() string { return n.EventPrefix() + "id" }

// subscriptionPrefix starts the last token of a subscription's label. No encoded key starts with it.
const subscriptionPrefix = "=subscribed-"

// SubscriptionLabel returns a subject filter that matches no event, and serves only to label a queue's event
// subscription.
//
// The label is the subscription's first filter, so NATS includes it in the header that records where a copied message
// came from. The label also contains the given creation time, so NATS treats a subscription that was removed and added
// again as a new one.
func (n Names) SubscriptionLabel(created time.Time) string {
	return n.EventPrefix() + subscriptionPrefix + strconv.FormatInt(created.UnixMicro(), 36)
}

// IsSubscriptionLabel reports whether filter was produced by [Names.SubscriptionLabel], with any subject prefix.
func IsSubscriptionLabel(filter string) bool {
	return strings.Contains(filter, ".e."+subscriptionPrefix)
}
