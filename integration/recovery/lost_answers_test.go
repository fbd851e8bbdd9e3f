//go:build long

package recovery

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tidwall/gjson"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The repetition of a removal finds nothing. It must not say that there was nothing.
func TestARemovalWhoseAnswerIsLostNeverCountsZero(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for call, count := range map[string]string{"erase": "waiting", "purge": "removed"} {
		t.Run(call, func(t *testing.T) {
			harness.Parallel(t)
			const yaml = "queues: [{name: jobs, fair_share: true}]\n"
			server := harness.StartNATS(t)
			lead := harness.StartAgent(t, harness.Settings{ID: "lead", NATS: server.URL, YAML: yaml})
			for range 3 {
				lead.Publish("jobs", "job", "Fairlead-Key", "acme")
			}
			harness.Eventually(t, "the first agent leads", harness.Timeout, func() bool { return lead.Queue("jobs").Leader == "lead" })
			network := server.Link(t)
			member := harness.StartAgent(t, harness.Settings{ID: "member", NATS: network.URL, YAML: yaml})
			harness.Equal(t, "jobs that the member knows of", member.Queue("jobs").Waiting, 3)

			nc := server.Connect()
			requests, err := nc.SubscribeSync("fl.lead.jobs")
			if err != nil || nc.Flush() != nil {
				t.Fatalf("the leader's requests cannot be overheard: %v", err)
			}
			network.Change(harness.LinkState{Delay: 100 * time.Millisecond})
			var status int
			var answer []byte
			answered := make(chan error, 1)
			go func() {
				response, text, err := member.Call(harness.NewAgent(t, member.Dir, member.Admin).HTTP, http.MethodPost, "/v1/queues/jobs/keys/acme/"+call, nil)
				if err == nil {
					status, answer = response.StatusCode, text
				}
				answered <- err
			}()
			harness.Eventually(t, "the request reaches the leader, or has failed", harness.Timeout, func() bool {
				m, err := requests.NextMsg(100 * time.Millisecond)
				return len(answered) > 0 || err == nil && strings.Contains(string(m.Data), `"purge"`)
			})
			network.Reset() // with the answer on its way
			network.Change(harness.LinkState{})

			if err := <-answered; err != nil {
				t.Fatal(err)
			}
			t.Logf("%d %s", status, answer)
			if counted := status == http.StatusOK && gjson.GetBytes(answer, count).Int() == 3; !counted && status < http.StatusInternalServerError {
				t.Errorf("want the three jobs counted, or an error: %d %s", status, answer)
			}
		})
	}
}
