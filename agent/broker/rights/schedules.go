package rights

import (
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/config"
)

// OfSchedules are the rights for the schedules that are set through the API. Every agent answers those calls, and the leader indexes them.
func OfSchedules(n names.Names, q config.Queue) Group {
	stream := n.ScheduleStream(q.Name)
	return Group{Owner: "schedules of queue " + q.Name, Stream: stream, List: append([]Right{
		storeRight(n.SchedulePrefix(q.Name), names.Unkeyed+"."+probeName, "be stored"),
		Call("STREAM.MSG.GET", stream, "be read"),
		Call("STREAM.MSG.DELETE", stream, "be deleted"),
		{Subject: "$JS.API.STREAM.PURGE." + stream, May: "be erased", Body: invalidPurgeBody},
	}, leaderOnly(
		consumerCall("CREATE", stream, "be indexed"),
		consumerCall("DELETE", stream, "stop being indexed"),
		consumerCall("MSG.NEXT", stream, "be indexed page by page"),
	)...)}
}

func schedulesBehindLeaf(stream string) []Right {
	return []Right{Call("DIRECT.GET", stream, "read schedules behind a leaf node")}
}

// adminScheduleGroups returns the groups of the queues whose schedules only the admin socket can set.
func adminScheduleGroups(n names.Names, queues []config.Queue) (list []Group) {
	for _, q := range queues {
		if !KindSchedules.NeededBy(q) {
			list = append(list, OfSchedules(n, q))
		}
	}
	return list
}

// ForSchedules lists what an agent uses in addition when an operator sets schedules for a queue without limits.max_schedules_per_key.
func ForSchedules(n names.Names, queues []config.Queue) (list []Permission) {
	for _, group := range adminScheduleGroups(n, queues) {
		list = append(list, Call("STREAM.INFO", group.Stream, "inspect the stream").permission(group.Owner))
		for _, r := range group.List {
			list = append(list, r.permission(group.Owner))
		}
	}
	return list
}

// ForScheduleSetup lists what setting up uses in addition to create the streams of those schedules.
func ForScheduleSetup(n names.Names, queues []config.Queue) (list []Permission) {
	for _, group := range toSetupGroups(adminScheduleGroups(n, queues)) {
		for _, r := range group.List {
			list = append(list, r.permission(group.Owner))
		}
	}
	return list
}
