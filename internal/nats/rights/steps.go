package rights

import (
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

// OfSteps returns the rights for the stream that stores the steps of a queue's jobs. Every agent reads and writes the
// steps of the jobs that its apps run.
func OfSteps(n names.Names, q config.Queue) Group {
	stream := n.StepStream(q.Name)
	return Group{Owner: "steps of queue " + q.Name, Stream: stream, List: []Right{
		storeRight(n.StepPrefix(q.Name), probeName, "be stored"),
		Call("STREAM.MSG.GET", stream, "be read"),
		Call("STREAM.MSG.DELETE", stream, "be erased"),
		{Subject: "$JS.API.STREAM.PURGE." + stream, May: "be deleted", Body: invalidPurgeBody},
		consumerCall("CREATE", stream, "be listed"),
		consumerCall("DELETE", stream, "stop being listed"),
		consumerCall("MSG.NEXT", stream, "be listed page by page"),
	}}
}

func stepsBehindLeaf(stream string) []Right {
	return []Right{Call("DIRECT.GET", stream, "read steps behind a leaf node")}
}
