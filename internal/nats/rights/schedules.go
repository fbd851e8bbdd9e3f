package rights

import (
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

// OfSchedules returns the rights for the stream that stores a queue's schedules set through the API. Every agent serves
// those API calls, but only the leader indexes the stream.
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

// adminScheduleGroups returns the rights for the schedule streams of the queues without limits.max_schedules_per_key.
// Only the admin socket can set schedules for those queues.
func adminScheduleGroups(n names.Names, queues []config.Queue) (list []Group) {
	for _, q := range queues {
		if !KindSchedules.NeededBy(q) {
			list = append(list, OfSchedules(n, q))
		}
	}
	return list
}

// ForSchedules returns the additional permissions that an agent uses when an operator sets schedules for a queue
// without limits.max_schedules_per_key.
func ForSchedules(n names.Names, queues []config.Queue) (list []Permission) {
	for _, group := range adminScheduleGroups(n, queues) {
		list = append(list, Call("STREAM.INFO", group.Stream, "inspect the stream").permission(group.Owner))
		for _, r := range group.List {
			list = append(list, r.permission(group.Owner))
		}
	}
	return list
}

// ForScheduleSetup returns the additional permissions that setup uses to create the schedule streams of queues without
// limits.max_schedules_per_key.
func ForScheduleSetup(n names.Names, queues []config.Queue) (list []Permission) {
	for _, group := range toSetupGroups(adminScheduleGroups(n, queues)) {
		for _, r := range group.List {
			list = append(list, r.permission(group.Owner))
		}
	}
	return list
}
