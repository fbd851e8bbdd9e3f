package rights

import (
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/config"
)

// ForTopics lists what an agent uses in addition when its apps broadcast. Queues work without it.
func ForTopics(n names.Names) []Permission {
	return []Permission{
		{Direction: Publish, Subject: n.TopicPrefix() + "*", For: "topics: broadcast"},
		{Direction: Subscribe, Subject: n.TopicPrefix() + "*", For: "topics: receive broadcasts"},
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
		if stream, owner := n.DeadStream(q.Name), "dead letters of queue "+q.Name; !KindDeadLetters.NeededBy(q) {
			list = append(list, Call("STREAM.INFO", stream, "be counted").permission(owner), Call("STREAM.PURGE", stream, "be purged").permission(owner))
		}
	}
	return list
}

// ForSources lists what a leader uses in addition for queues with sources. When NATS copies messages again, the leader reads the time of
// one message to tell them from those of a stream that was created anew. Without these rights it can do so only from nats-server 2.15 on.
func ForSources(queues []config.Queue) (list []Permission) {
	seen := map[string]bool{}
	for _, q := range queues {
		for _, s := range q.Sources {
			if seen[s.Stream] {
				continue
			}
			seen[s.Stream] = true
			for _, r := range leaderOnly(Call("STREAM.INFO", s.Stream, "be inspected"), Call("STREAM.MSG.GET", s.Stream, "be checked for repeats")) {
				list = append(list, r.permission("source "+s.Stream))
			}
		}
	}
	return list
}
