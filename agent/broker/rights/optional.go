package rights

import (
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/config"
)

// ForTopics lists what an agent uses in addition when its apps broadcast. Queues work without it.
func ForTopics(n names.Names) []Permission {
	return []Permission{
		{Direction: Publish, Subject: n.TopicPrefix() + "*", For: "topics: broadcast"},
		{Direction: Subscribe, Subject: n.TopicPrefix() + "*", For: "topics: hear broadcasts"},
	}
}

// ForPayloads lists what an agent that never leads uses in addition when a lookup asks for payloads. Other agents have it anyway.
func ForPayloads(n names.Names, queues []config.Queue) (list []Permission) {
	for _, q := range queues {
		list = append(list, Call("STREAM.MSG.GET", n.Stream(q.Name), "read the payloads of jobs that are looked up").permission("queue "+q.Name))
	}
	return list
}

// ForFormerDeadLetters lists what an agent uses in addition for queues that keep no dead letters. A stream may be left from when they kept
// them, so status counts there, and erasing a tenant purges there.
func ForFormerDeadLetters(n names.Names, queues []config.Queue) (list []Permission) {
	for _, q := range queues {
		if stream, owner := n.DeadStream(q.Name), "dead letters of queue "+q.Name; !q.DeadLetters.Enabled {
			list = append(list, Call("STREAM.INFO", stream, "be counted").permission(owner), Call("STREAM.PURGE", stream, "be purged").permission(owner))
		}
	}
	return list
}
