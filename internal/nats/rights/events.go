package rights

import (
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

// OfEvents returns the rights for the event stream. Every agent may emit events. A leader reads the stream to measure
// its queue's lag, and to tell repeated copies from new events. Setup reads it to find the event at which a changed
// subscription continues.
func OfEvents(n names.Names) Group {
	stream := n.EventStream()
	read := Call("STREAM.MSG.GET", stream, "be read")
	read.Setup = true
	return Group{Owner: "events", Stream: stream, List: append([]Right{
		storeRight(n.EventPrefix(), names.Unkeyed+"."+probeName, "be emitted"),
	}, leaderOnly(
		read,
		consumerCall("CREATE", stream, "be counted"),
		consumerCall("DELETE", stream, "stop being counted"),
	)...)}
}

// ForEmitting returns the additional permissions to emit events, for a configuration that has an events section but no
// queue that subscribes to events. It returns nil for any other configuration.
//
// An agent whose configuration has neither an events section nor a subscribing queue is deliberately not allowed to
// emit. Its events would reach queues that are not in its configuration.
func ForEmitting(n names.Names, c *config.Config) []Permission {
	if c.Events == nil || config.AnySubscribes(c.Queues) {
		return nil
	}
	group := OfEvents(n)
	return []Permission{Call("STREAM.INFO", group.Stream, "inspect the stream").permission(group.Owner), group.List[0].permission(group.Owner)}
}

// ForEmittingSetup returns the additional permissions to set up the event stream, if the configuration has an events
// section but no queue that subscribes. Otherwise it returns nil.
func ForEmittingSetup(n names.Names, c *config.Config) (list []Permission) {
	if c.Events == nil || config.AnySubscribes(c.Queues) {
		return nil
	}
	group := toSetupGroups([]Group{OfEvents(n)})[0]
	for _, r := range group.List {
		list = append(list, r.permission(group.Owner))
	}
	return list
}

// eventsBehindLeaf returns the additional rights that a leader uses to read the event stream through a leaf node.
func eventsBehindLeaf(stream string) []Right {
	return leaderOnly(Call("DIRECT.GET", stream, "be read behind a leaf node"), consumerCall("MSG.NEXT", stream, "be read behind a leaf node when they are large"))
}
