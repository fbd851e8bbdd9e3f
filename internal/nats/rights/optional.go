package rights

import (
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

// ForTopics returns the additional permissions that an agent uses when its apps broadcast on topics. Queues work
// without them.
func ForTopics(n names.Names) []Permission {
	return []Permission{
		{Direction: Publish, Subject: n.TopicPrefix() + "*", For: "topics: broadcast"},
		{Direction: Subscribe, Subject: n.TopicPrefix() + "*", For: "topics: receive broadcasts"},
	}
}

// ForFullStore returns the additional permission that an agent uses to remove a pause, a weight or a plan while NATS is
// full.
func ForFullStore(n names.Names) []Permission {
	return []Permission{Call("STREAM.PURGE", "KV_"+n.Bucket(), "end a pause while NATS is full").permission("bucket " + n.Bucket())}
}

// ForPayloads returns the additional permissions that an agent needs to read a job from its queue's stream: for the
// payload in a job lookup, and for the steps of a job that another agent has delivered. Only agents that never lead a
// queue need them, because the other agents already have them.
func ForPayloads(n names.Names, queues []config.Queue) (list []Permission) {
	for _, q := range queues {
		list = append(list, Call("STREAM.MSG.GET", n.Stream(q.Name), "read the payloads of jobs that are looked up").permission("queue "+q.Name))
	}
	return list
}

// ForFormerDeadLetters returns the additional permissions that an agent uses for queues with dead letters turned off.
// Such a queue may still have a dead-letter stream from an earlier definition. Status requests count its messages, and
// erasing a tenant purges them.
func ForFormerDeadLetters(n names.Names, queues []config.Queue) (list []Permission) {
	for _, q := range queues {
		if stream, owner := n.DeadStream(q.Name), "dead letters of queue "+q.Name; !KindDeadLetters.NeededBy(q) {
			list = append(list, Call("STREAM.INFO", stream, "be counted").permission(owner), Call("STREAM.PURGE", stream, "be purged").permission(owner))
		}
	}
	return list
}

// ForSources returns the additional permissions that a leader uses on the streams from which these queues copy
// messages.
//
// When NATS copies sequences that it has copied before, the messages are either repeats or new messages of a recreated
// source stream. The leader tells these cases apart by reading the timestamp of one message in the source. Without
// these permissions, it can tell them apart only on nats-server 2.15 or later.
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
