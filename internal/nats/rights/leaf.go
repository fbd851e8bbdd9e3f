package rights

import (
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

// BehindLeaf returns the additional permissions that an agent uses when its streams are outside its own cluster, behind
// a leaf node. The agent works without them, but then reading a delayed job larger than three quarters of max_payload
// closes the leaf node's connection.
func BehindLeaf(n names.Names, queues []config.Queue) (list []Permission) {
	for _, q := range queues {
		for _, kind := range Kinds() {
			behindLeaf := kinds[kind].behindLeaf
			if behindLeaf == nil || !kind.NeededBy(q) && !kind.OnDemand() {
				continue
			}
			for _, r := range behindLeaf(kind.Stream(n, q.Name)) {
				list = append(list, r.permission("queue "+q.Name))
			}
		}
	}
	if config.AnySubscribes(queues) {
		for _, r := range eventsBehindLeaf(n.EventStream()) {
			list = append(list, r.permission("events"))
		}
	}
	return list
}

func delayedBehindLeaf(stream string) []Right {
	return []Right{
		Call("DIRECT.GET", stream, "read delayed jobs behind a leaf node"),
		consumerCall("CREATE", stream, "begin to read large delayed jobs behind a leaf node"),
		consumerCall("DELETE", stream, "stop reading large delayed jobs behind a leaf node"),
		consumerCall("MSG.NEXT", stream, "read large delayed jobs behind a leaf node"),
	}
}

func deadLettersBehindLeaf(stream string) []Right {
	return []Right{Call("DIRECT.GET", stream, "read dead letters behind a leaf node")}
}
