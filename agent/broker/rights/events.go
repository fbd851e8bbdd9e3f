package rights

import (
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/config"
)

// OfEvents are the rights for the event stream. Every agent may emit. A leader reads the stream to find its queue's lag, and to tell
// repeated copies from new events. Setup reads it to find where a changed subscription continues.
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

// ForEmitting lists what an agent needs in addition if its file has the section events, but no queue that subscribes. Other agents get
// no right to emit, because an event reaches queues that are not in their files.
func ForEmitting(n names.Names, c *config.Config) []Permission {
	if c.Events == nil || config.AnySubscribes(c.Queues) {
		return nil
	}
	group := OfEvents(n)
	return []Permission{Call("STREAM.INFO", group.Stream, "inspect the stream").permission(group.Owner), group.List[0].permission(group.Owner)}
}

// ForEmittingSetup lists what setting up such a file needs in addition.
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

func eventsBehindLeaf(stream string) []Right {
	return leaderOnly(Call("DIRECT.GET", stream, "be read behind a leaf node"), consumerCall("MSG.NEXT", stream, "be read behind a leaf node when they are large"))
}
