//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAListSelectsJobsByTheTimeOfTheirEnd(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 1, keptPayloads)
		a := p.At(p.Leader())
		var ends []string
		for i, result := range []api.Result{api.Ack, api.Reject, api.Ack, api.Ack} {
			seq := a.Publish("jobs", "", api.HeaderID, fmt.Sprint("job", i)).Seq
			d := a.App("q").Hold(1)[0]
			time.Sleep(1500 * time.Millisecond)
			a.SettleOne(d, api.Settlement{Result: result})
			time.Sleep(2 * time.Minute)
			ends = append(ends, jobWithPayload(a, seq).EndedAt.Format(time.RFC3339Nano))
		}
		a.Publish("jobs", "", api.HeaderID, "waiting")
		for query, want := range map[string]string{
			"since=1h":                               "job1 job3 job2 job0", // dead letters come first
			"since=5m":                               "job3 job2",
			"until=5m&state=done":                    "job0",
			"since=" + ends[2] + "&until=" + ends[2]: "job2",
			"since=" + ends[1] + "&state=dead":       "job1",
			"since=5m&id=job0":                       "",
			"since=1s":                               "",
		} {
			var ids []string
			for _, job := range listAllJobs(a, query) {
				ids = append(ids, job.ID)
			}
			harness.Equal(t, query, strings.Join(ids, " "), want)
		}
		for query, word := range map[string]string{
			"since=1h&state=waiting": "has not ended", "until=soon": "until=", "since=": "since=", "since=1h&until=2h": "nothing can match", "since=1h&id=x&wait=1s": "wait",
		} {
			a.WantJobCallError(http.MethodGet, "/v1/queues/jobs/jobs?"+query, "", api.CodeBadRequest, word)
		}
	})
}

// listAllJobs reads a list in pages of one job.
func listAllJobs(a *harness.Agent, query string) (all []api.Job) {
	for after := ""; ; {
		var page api.JobList
		a.Get("/v1/queues/jobs/jobs?max=1&"+query+"&after="+after, &page)
		if all, after = append(all, page.Jobs...), page.Next; after == "" {
			return all
		}
	}
}
