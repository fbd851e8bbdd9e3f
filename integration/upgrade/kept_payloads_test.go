//go:build long

package upgrade

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const keepingFile = "queues: [{name: q, history: {max_payload: 1KiB}}]\n"

var keptPayload = storeCase{
	name: "payloads", writers: releasesSince(harness.WithReruns, harness.WithKeptInputs),
	leave: func(s *stage) {
		a := s.start(keepingFile)
		a.Publish("q", "input", "Content-Type", "text/plain", "Fairlead-Header-X-Note", "urgent")
		s.Numbers["done"] = a.RunNext(api.Settlement{Result: api.Ack, Output: `"result"`}).Seq
		a.Stop()
	},
	find: func(s *stage) {
		a := s.start(keepingFile)
		var job api.Job
		harness.Eventually(s.t, "the payload is shown", harness.Timeout, func() bool {
			return a.AdminCall("GET", fmt.Sprint("/v1/queues/q/jobs/", s.Numbers["done"], "?payload=true"), "", &job) == nil && string(job.Payload()) == "input"
		})
		harness.WantText(s.t, asJSON(s.t, job), `"state":"done"`, `"output":"result"`, "text/plain", "urgent")
	},
}

func TestAKeptPayloadSurvivesAChangeOfRelease(t *testing.T) { keptPayload.changeRelease(t) }
