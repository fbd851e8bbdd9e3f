//go:build long

package recovery

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Processes that measure a cluster at the same time delete the temporary stream under each other, so their calls fail.
func TestAFailedCallDoesNotSkipTheCheckOfSyncs(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t)
	harness.NewIdentity(t, "url: ["+c.URL+"]", "queues: [{name: other}]").MustSetUp(t) // so that no fault meets the bucket's creation
	const creation = "$JS.API.STREAM.CREATE.FL-SYNC-CHECK"
	type row struct {
		command string
		fault   harness.CallFault
	}
	rows := map[string]row{
		"the test of a permission":   {"run", harness.CallFault{Kind: "fl.sync", Number: 1, Lost: true}},
		"a write":                    {"run", harness.CallFault{Kind: "fl.sync", Number: 20, Lost: true}},
		"a whole measurement":        {"run", harness.CallFault{Kind: creation, Number: 1, Further: 2, Dropped: true}},
		"a whole measurement, setup": {"setup", harness.CallFault{Kind: creation, Number: 1, Further: 2, Dropped: true}},
	}
	for _, stream := range []string{"FL_Q_q", "FL_J_q"} { // the agent measures only if it finds that these are missing
		rows["the lookup of "+stream] = row{"run", harness.CallFault{Kind: "$JS.API.STREAM.INFO." + stream, Number: 1}}
	}
	for name, row := range rows { // one at a time, because they share the temporary stream and the queue's name
		t.Run(name, func(t *testing.T) {
			proxy := c.Nodes[0].CallProxy()
			proxy.Arm(row.fault)
			wantUnsynced(t, 78, argsOfOneRun(row.command, harness.NewIdentity(t, "url: "+proxy.URL, oneQueue).File)...)
			harness.Equal(t, "the fault met its call", proxy.Disarm()[row.fault.Kind] >= row.fault.Number, true)
			for _, stream := range streamNames(c.NATSServer) {
				if strings.HasSuffix(stream, "_q") {
					t.Errorf("stream %s was created", stream)
					harness.Equal(t, "the error of its deletion", c.JetStream().DeleteStream(t.Context(), stream), nil)
				}
			}
		})
	}
}

func TestAClusterThatNeverAnswersTheCheckOfSyncsGetsItsQueue(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t)
	for command, mention := range map[string]string{"run": "has not answered the check of its syncs", "setup": "it is unknown whether NATS syncs"} {
		proxy := c.Nodes[0].CallProxy()
		proxy.Arm(harness.CallFault{Kind: "$JS.API.STREAM.CREATE.FL-SYNC-CHECK", Number: 1, Further: math.MaxInt32, Dropped: true})
		file := harness.NewIdentity(t, "url: "+proxy.URL, "queues: [{name: "+command+"}]").File
		stderr, code := runAsUser(t, argsOfOneRun(command, file)...)
		harness.Equal(t, "the exit code of "+command, code, 0)
		harness.WantMentions(t, command, stderr, mention)
		harness.WantMentions(t, "the streams", fmt.Sprint(streamNames(c.NATSServer)), "FL_Q_"+command)
	}
}

// argsOfOneRun returns the arguments of "setup", or those of a "run" that ends as soon as the agent is ready.
func argsOfOneRun(command, file string) []string {
	if command == "run" {
		return []string{command, "--config", file, "--ready-timeout", harness.Timeout.String(), "--", "true"}
	}
	return []string{command, "--config", file}
}
