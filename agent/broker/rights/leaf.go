package rights

import (
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/config"
)

// BehindLeaf lists what an agent uses in addition when its streams are outside its own cluster. Without these it still works, but
// reading a delayed message of over three quarters of max_payload closes a leaf node's link.
func BehindLeaf(n names.Names, queues []config.Queue) (list []Permission) {
	for _, q := range queues {
		delayed := n.DelayStream(q.Name)
		all := []Right{
			Call("DIRECT.GET", delayed, "read delayed jobs behind a leaf node"),
			consumerCall("CREATE", delayed, "begin to read large delayed jobs behind a leaf node"),
			consumerCall("DELETE", delayed, "stop reading large delayed jobs behind a leaf node"),
			consumerCall("MSG.NEXT", delayed, "read large delayed jobs behind a leaf node"),
		}
		if q.DeadLetters.Enabled {
			all = append(all, Call("DIRECT.GET", n.DeadStream(q.Name), "read dead letters behind a leaf node"))
		}
		all = append(all, schedulesBehindLeaf(n.ScheduleStream(q.Name))...)
		for _, r := range all {
			list = append(list, r.permission("queue "+q.Name))
		}
	}
	if config.AnySubscribes(queues) {
		for _, r := range eventsBehindLeaf(n.EventStream()) {
			list = append(list, r.permission("events"))
		}
	}
	return list
}
