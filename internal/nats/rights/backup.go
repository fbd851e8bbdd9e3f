package rights

import (
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/backuphold"
)

// OfBackup returns the permissions that "fairlead backup create" needs for these queues. None of them allows changing a
// job.
func OfBackup(n names.Names, queues []config.Queue) []Permission {
	hold := Permission{Subject: "$KV." + n.Bucket() + "." + backuphold.Prefix + "*", For: "bucket " + n.Bucket() + ": ask the agents to keep finished jobs for a moment"}
	list := permissionsForAllStreams(n, queues, func(stream string) []Right {
		return []Right{
			Call("STREAM.MSG.GET", stream, "read single messages"),
			Call("DIRECT.GET", stream, "read single messages behind a leaf node"),
			consumerCall("CREATE", stream, "begin to read many messages"),
			consumerCall("MSG.NEXT", stream, "read them"),
			consumerCall("DELETE", stream, "stop reading them"),
		}
	})
	return append([]Permission{hold}, list...)
}

// OfRestore returns the permissions that "fairlead backup restore" needs for these queues.
func OfRestore(n names.Names, queues []config.Queue) []Permission {
	list := permissionsForAllStreams(n, queues, func(stream string) []Right {
		rights := []Right{
			Call("STREAM.DELETE", stream, "delete the stream"),
			Call("STREAM.RESTORE", stream, "restore the stream"),
			Call("STREAM.CREATE", stream, "check that the stream fits"),
			Call("STREAM.UPDATE", stream, "check the stream's settings, and set its size"),
			{Subject: "$JS.SNAPSHOT.RESTORE." + stream + ".*", May: "send its messages"},
		}
		if stream == "KV_"+n.Bucket() {
			rights = append(rights, Call("STREAM.MSG.GET", stream, "look for running agents"),
				consumerCall("CREATE", stream, "begin to read heartbeats behind a leaf node"),
				consumerCall("MSG.NEXT", stream, "read them"), consumerCall("DELETE", stream, "stop reading them"))
		}
		return rights
	})
	return append([]Permission{{Subject: "$JS.API.INFO", For: "NATS: ask for the server's version"}}, list...)
}

// permissionsForAllStreams returns the permissions to list and inspect the streams of these queues, plus those that the
// callback returns for each stream.
//
// It covers the coordination bucket, the event stream and every kind of stream that a queue can have. That includes
// streams that a queue's definition does not need, because turning a setting off does not delete its stream.
func permissionsForAllStreams(n names.Names, queues []config.Queue, extraRights func(stream string) []Right) []Permission {
	var all []Group
	for _, q := range queues {
		for _, kind := range Kinds() {
			all = append(all, kind.Rights(n, q))
		}
	}
	if len(queues) > 0 {
		all = append(all, OfEvents(n))
	}
	all = append(all, OfBucket(n, false))
	list := []Permission{{Subject: "$JS.API.STREAM.NAMES", For: "NATS: find the streams"}}
	for _, group := range all {
		for _, r := range append([]Right{Call("STREAM.INFO", group.Stream, "inspect the stream")}, extraRights(group.Stream)...) {
			list = append(list, r.permission(group.Owner))
		}
	}
	return append(list, inboxRight(n).permission("NATS"))
}
