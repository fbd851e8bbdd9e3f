package rights

import (
	"cmp"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

// Right is a permission together with a probe: a request without effect that shows whether an identity has the
// permission.
type Right struct {
	Direction Direction
	Subject   string // may contain wildcards
	May       string // the purpose, worded to follow "may not"
	Try       string // the probe's subject; if empty, Subject is used
	// Header and Body are the content of the probe. They make JetStream reject or ignore it.
	Header  nats.Header
	Body    string
	Silent  bool // the probe gets no reply
	Leading bool // only an agent that can lead queues needs it
	Setup   bool // setup needs the right too
	// Safeguard means that setup works without the right, but may then erase a stream that NATS has not loaded.
	Safeguard bool
}

// Group holds the rights for the requests that an agent sends about one stream.
type Group struct {
	Owner  string // names the stream in messages, such as "queue orders"
	Stream string
	List   []Right // an agent's list omits the right to inspect the stream
}

// probeName is the name that probes use for a stream, consumer or subject token. No stream or bucket has this name.
const probeName = "fairlead-checks-access"

// invalidBody is a request body that JetStream cannot parse, so JetStream replies with an error and does nothing.
const invalidBody = "-"

// wrongStreamHeader makes JetStream reject a publish, because it expects a stream that does not exist.
var wrongStreamHeader = nats.Header{"Nats-Expected-Stream": {probeName}}

// invalidPurgeBody is a purge request that JetStream cannot parse. It must be a JSON object, because JetStream treats
// any other body as a request to purge everything.
const invalidPurgeBody = `{"keep":"fairlead checks access"}`

// Call returns the right to call a JetStream API operation, such as "STREAM.INFO", on a stream. The last argument
// describes the purpose of the call. Error messages put it after the words "may not", as in "may not inspect the
// stream".
func Call(verb, stream, may string) Right {
	return Right{Subject: "$JS.API." + verb + "." + stream, May: may, Body: invalidBody}
}

// consumerCall returns the right to call a JetStream consumer operation, such as "CREATE", on a stream.
//
// The request that tests this right names a consumer that does not exist. JetStream then replies with an error, or
// there is no responder. Either result proves that the request was permitted.
func consumerCall(verb, stream, may string) Right {
	r := Right{Subject: "$JS.API.CONSUMER." + verb + "." + stream + ".*", May: may, Body: invalidBody}
	r.Silent = verb == "MSG.NEXT" // a leaf node does not report that there are no responders
	if verb == "CREATE" {
		r.Subject = "$JS.API.CONSUMER.CREATE." + stream + ".>"
	}
	r.Try = "$JS.API.CONSUMER." + verb + "." + stream + "." + probeName
	return r
}

// storeRight returns the right to publish messages to a stream on all subjects with the given prefix. The right is
// tested by publishing a message that JetStream rejects, on the subject prefix+probeSuffix.
func storeRight(prefix, probeSuffix, may string) Right {
	return Right{Subject: prefix + ">", May: may, Try: prefix + probeSuffix, Header: wrongStreamHeader}
}

// subscribeRight returns the right to subscribe to subject.
func subscribeRight(subject, may string) Right {
	return Right{Direction: Subscribe, Subject: subject, May: may}
}

// Tried returns the subject of the harmless request that tests whether an identity has this right.
func (r Right) Tried() string { return cmp.Or(r.Try, r.Subject) }

// leaderOnly marks the given rights as needed only by agents that can lead a queue, and returns them.
func leaderOnly(list ...Right) []Right {
	for i := range list {
		list[i].Leading = true
	}
	return list
}

// OfQueue returns the rights for a queue's job stream, and for sending and receiving requests to the queue's leader.
// They include the leader's rights, because any agent may have to lead.
func OfQueue(n names.Names, q config.Queue) Group {
	stream := n.Stream(q.Name)
	getMessage := Call("STREAM.MSG.GET", stream, "inspect jobs")
	getMessage.Setup = len(q.Subscribe) > 0 // setup looks for the newest event that was copied
	return Group{Owner: "queue " + q.Name, Stream: stream, List: append([]Right{
		storeRight(n.SubjectPrefix(q.Name), names.NoPriority+"."+names.Unkeyed, "publish"),
		{Subject: n.Lead(q.Name), May: "ask the queue's leader", Body: "{}", Silent: true}, // an empty request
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

// OfJournal returns the rights for a queue's journal stream.
func OfJournal(n names.Names, q config.Queue) Group {
	stream := n.Journal(q.Name)
	return Group{Owner: "journal of queue " + q.Name, Stream: stream, List: leaderOnly(
		Right{Subject: n.JournalSubject(q.Name), May: "be written", Header: wrongStreamHeader, Setup: true},
		Right{Subject: "$JS.API.STREAM.MSG.GET." + stream, May: "be read", Body: invalidBody, Setup: true},
		Right{Subject: "$JS.API.STREAM.PURGE." + stream, May: "be trimmed", Body: invalidPurgeBody},
	)}
}

// OfDelayed returns the rights for the stream of a queue's delayed jobs.
func OfDelayed(n names.Names, q config.Queue) Group {
	stream := n.DelayStream(q.Name)
	scheduled := names.Delayed{Class: names.NoPriority, Token: names.Unkeyed, Handle: probeName}
	return Group{Owner: "queue " + q.Name, Stream: stream, List: []Right{
		storeRight(n.DelayPrefix(q.Name), scheduled.Subject(), "publish delayed jobs"),
		Call("STREAM.MSG.GET", stream, "inspect delayed jobs"),
		Call("STREAM.MSG.DELETE", stream, "move and cancel delayed jobs"),
	}}
}

// OfDeadLetters returns the rights for the stream of a queue's dead letters.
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

// OfHistory returns the rights for a queue's history stream. Only the queue's leader uses that stream.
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

// OfBucket returns the rights for the coordination bucket. Pass true if any queue has a single active consumer. The
// result then includes the right to read consumer leases.
func OfBucket(n names.Names, leased bool) Group {
	bucket := n.Bucket()
	stream := "KV_" + bucket
	r := Group{Owner: "bucket " + bucket, Stream: stream, List: []Right{
		WriteBucket(n),
		consumerCall("CREATE", stream, "be watched"),
		consumerCall("DELETE", stream, "stop being watched"),
		{Subject: "$JS.FC." + stream + ".>", May: "be watched with flow control", Try: "$JS.FC." + stream + "." + probeName, Silent: true},
	}}
	if leased {
		r.List = append(r.List, Call("STREAM.MSG.GET", stream, "have its leases read"))
	}
	return r
}

// inboxRight returns the right to receive replies to the agent's requests.
func inboxRight(n names.Names) Right {
	return subscribeRight(n.InboxPrefix()+".>", "receive responses")
}

// Answers returns the right to reply to requests from other agents. A queue's leader needs this right.
func Answers(n names.Names) Right {
	return Right{Subject: n.InboxPrefix() + ".>", May: "be answered", Try: n.InboxPrefix() + "." + probeName, Silent: true, Leading: true}
}

// Info returns the right to request the account's JetStream information. The access check uses it to find out whether
// JetStream is enabled.
func Info() Right { return Right{Subject: "$JS.API.INFO", May: "check that JetStream is enabled"} }

// agentGroups returns the rights that an agent needs to run these queues, in one Group for each stream.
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
