package rights

import (
	"cmp"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/config"
)

// Right is a permission and how to find out, without doing anything, whether an identity has it.
type Right struct {
	Direction Direction
	Subject   string      // with wildcards
	May       string      // what it is good for, after "may not"
	Try       string      // a subject under it; "" is the subject itself
	Header    nats.Header // of the try; with Body, it sees to it that JetStream refuses or ignores it
	Body      string
	Silent    bool // nobody answers there
	Leading   bool // only an agent that can lead queues needs it
	Setup     bool // setting up needs it too
	Safeguard bool // setting up works without it, but may then erase a stream that NATS has not loaded
}

// Group lists the requests that an agent sends about one stream.
type Group struct {
	Owner  string // "queue orders"
	Stream string
	List   []Right // without the right to inspect the stream
}

// probeName is the name that the check of rights asks for. No stream or bucket has it.
const probeName = "fairlead-checks-access"

// invalidBody is the body of a request that JetStream cannot read, and so answers without doing anything.
const invalidBody = "-"

// wrongStreamHeader makes JetStream refuse a publish: no stream has this name.
var wrongStreamHeader = nats.Header{"Nats-Expected-Stream": {probeName}}

// invalidPurgeBody is a purge that JetStream cannot read. What is no object at all it would take for a purge of everything.
const invalidPurgeBody = `{"keep":"fairlead checks access"}`

// Call is the right to one call of JetStream's API on a stream.
func Call(verb, stream, may string) Right {
	return Right{Subject: "$JS.API." + verb + "." + stream, May: may, Body: invalidBody}
}

// consumerCall is the right to a call about the consumers of a stream. JetStream answers about one that does not exist, or
// nobody does; both show the right.
func consumerCall(verb, stream, may string) Right {
	r := Right{Subject: "$JS.API.CONSUMER." + verb + "." + stream + ".*", May: may, Body: invalidBody}
	r.Silent = verb == "MSG.NEXT" // behind a leaf node nothing says that nobody is there
	if verb == "CREATE" {
		r.Subject = "$JS.API.CONSUMER.CREATE." + stream + ".>"
	}
	r.Try = "$JS.API.CONSUMER." + verb + "." + stream + "." + probeName
	return r
}

// storeRight is the right to store messages under a prefix.
func storeRight(prefix, probeSuffix, may string) Right {
	return Right{Subject: prefix + ">", May: may, Try: prefix + probeSuffix, Header: wrongStreamHeader}
}

// subscribeRight is the right to listen.
func subscribeRight(subject, may string) Right {
	return Right{Direction: Subscribe, Subject: subject, May: may}
}

// Tried is a subject under the right.
func (r Right) Tried() string { return cmp.Or(r.Try, r.Subject) }

// leaderOnly marks rights as those of leaders.
func leaderOnly(list ...Right) []Right {
	for i := range list {
		list[i].Leading = true
	}
	return list
}

// OfQueue are the rights of the stream of a queue itself, and of its leader: any agent may have to lead.
func OfQueue(n names.Names, q config.Queue) Group {
	stream := n.Stream(q.Name)
	getMessage := Call("STREAM.MSG.GET", stream, "inspect jobs")
	getMessage.Setup = len(q.Subscribe) > 0 // to find the newest event that was copied
	return Group{Owner: "queue " + q.Name, Stream: stream, List: append([]Right{
		storeRight(n.SubjectPrefix(q.Name), names.NoPriority+"."+names.Unkeyed, "publish"),
		{Subject: n.Lead(q.Name), May: "ask the queue's leader", Body: "{}", Silent: true}, // for nothing
	}, leaderOnly(
		Call("DIRECT.GET", stream, "read messages"),
		getMessage,
		Call("STREAM.MSG.DELETE", stream, "remove finished jobs"),
		Right{Subject: "$JS.API.STREAM.PURGE." + stream, May: "remove finished jobs in bulk", Body: invalidPurgeBody},
		consumerCall("CREATE", stream, "begin to read many messages"),
		consumerCall("DELETE", stream, "stop reading them"),
		consumerCall("MSG.NEXT", stream, "read them"),
		subscribeRight(n.Lead(q.Name), "receive requests to the queue's leader"),
		subscribeRight(n.NewPrefix(q.Name)+">", "be notified of new jobs"),
	)...)}
}

// OfJournal are those of the journal of a queue.
func OfJournal(n names.Names, q config.Queue) Group {
	stream := n.Journal(q.Name)
	return Group{Owner: "journal of queue " + q.Name, Stream: stream, List: leaderOnly(
		Right{Subject: n.JournalSubject(q.Name), May: "be written", Header: wrongStreamHeader, Setup: true},
		Right{Subject: "$JS.API.STREAM.MSG.GET." + stream, May: "be read", Body: invalidBody, Setup: true},
		Right{Subject: "$JS.API.STREAM.PURGE." + stream, May: "be trimmed", Body: invalidPurgeBody},
	)}
}

// OfDelayed are those of the stream of a queue's delayed messages.
func OfDelayed(n names.Names, q config.Queue) Group {
	stream := n.DelayStream(q.Name)
	scheduled := names.Delayed{Class: names.NoPriority, Token: names.Unkeyed, Handle: probeName}
	return Group{Owner: "queue " + q.Name, Stream: stream, List: []Right{
		storeRight(n.DelayPrefix(q.Name), scheduled.Subject(), "publish delayed jobs"),
		Call("STREAM.MSG.GET", stream, "inspect delayed jobs"),
		Call("STREAM.MSG.DELETE", stream, "move and cancel delayed jobs"),
	}}
}

// OfDeadLetters are those of the stream of a queue's dead letters.
func OfDeadLetters(n names.Names, q config.Queue) Group {
	stream := n.DeadStream(q.Name)
	return Group{Owner: "dead letters of queue " + q.Name, Stream: stream, List: []Right{
		storeRight(n.DeadPrefix(q.Name), names.NoPriority+"."+names.Unkeyed+".0", "be stored"),
		consumerCall("CREATE", stream, "be listed"),
		consumerCall("DELETE", stream, "stop being listed"),
		consumerCall("MSG.NEXT", stream, "be listed one by one"),
		Call("STREAM.MSG.GET", stream, "be read"),
		Call("STREAM.MSG.DELETE", stream, "be deleted"),
		{Subject: "$JS.API.STREAM.PURGE." + stream, May: "be purged", Body: invalidPurgeBody},
	}}
}

// OfHistory are those of the history of a queue. Only its leader uses the stream.
func OfHistory(n names.Names, q config.Queue) Group {
	stream := n.History(q.Name)
	return Group{Owner: "history of queue " + q.Name, Stream: stream, List: leaderOnly(
		Right{Subject: n.HistorySubject(q.Name), May: "be written", Header: wrongStreamHeader},
		Call("STREAM.MSG.GET", stream, "be read"),
		consumerCall("CREATE", stream, "be indexed"),
		consumerCall("DELETE", stream, "stop being indexed"),
		consumerCall("MSG.NEXT", stream, "be indexed batch by batch"),
		Right{Subject: "$JS.API.STREAM.PURGE." + stream, May: "be trimmed", Body: invalidPurgeBody},
	)}
}

// OfBucket are those of the coordination bucket. leased says that some queue has a single active consumer.
func OfBucket(n names.Names, leased bool) Group {
	bucket := n.Bucket()
	stream := "KV_" + bucket
	r := Group{Owner: "bucket " + bucket, Stream: stream, List: []Right{
		storeRight("$KV."+bucket+".", "sync", "be written"),
		consumerCall("CREATE", stream, "be watched"),
		consumerCall("DELETE", stream, "stop being watched"),
		{Subject: "$JS.FC." + stream + ".>", May: "be watched with flow control", Try: "$JS.FC." + stream + "." + probeName, Silent: true},
	}}
	if leased {
		r.List = append(r.List, Call("STREAM.MSG.GET", stream, "have its leases read"))
	}
	return r
}

func inboxRight(n names.Names) Right {
	return subscribeRight(n.InboxPrefix()+".>", "receive responses")
}

// Answers is the right to answer other agents, which a queue's leader needs.
func Answers(n names.Names) Right {
	return Right{Subject: n.InboxPrefix() + ".>", May: "be answered", Try: n.InboxPrefix() + "." + probeName, Silent: true, Leading: true}
}

// Info is the right to ask whether there is JetStream at all. Only the check of access needs it.
func Info() Right { return Right{Subject: "$JS.API.INFO", May: "check that JetStream is enabled"} }

// agentGroups lists the requests of agents with these queues, stream by stream.
func agentGroups(n names.Names, queues []config.Queue) (list []Group) {
	leased := false
	for _, q := range queues {
		leased = leased || q.SingleActiveConsumer
		for _, kind := range Kinds() {
			if kind.NeededBy(q) {
				list = append(list, kind.Rights(n, q))
			}
		}
	}
	if config.AnySubscribes(queues) {
		list = append(list, OfEvents(n))
	}
	return append(list, OfBucket(n, leased))
}
