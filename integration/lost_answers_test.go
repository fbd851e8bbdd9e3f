package integration

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tidwall/gjson"
)

// The repetition of a removal finds nothing. It must not say that there was nothing.
func TestARemovalWhoseAnswerIsLostNeverCountsZero(t *testing.T) {
	slow(t)
	t.Parallel()
	for call, count := range map[string]string{"erase": "waiting", "purge": "removed"} {
		t.Run(call, func(t *testing.T) {
			t.Parallel()
			const yaml = "queues: [{name: jobs, fair_share: true}]\n"
			server := startNATS(t)
			lead := startAgent(t, settings{id: "lead", nats: server.url, yaml: yaml})
			for range 3 {
				lead.publish("jobs", "job", "Fairlead-Key", "acme")
			}
			eventually(t, "the first agent leads", patience, func() bool { return lead.queue("jobs").Leader == "lead" })
			network := server.link(t)
			member := startAgent(t, settings{id: "member", nats: network.url, yaml: yaml})
			equal(t, "jobs that the member knows of", member.queue("jobs").Waiting, 3)

			nc := server.connect()
			requests, err := nc.SubscribeSync("fl.lead.jobs")
			if err != nil || nc.Flush() != nil {
				t.Fatalf("the leader's requests cannot be overheard: %v", err)
			}
			network.change(linkState{delay: 100 * time.Millisecond})
			var status int
			var answer []byte
			answered := make(chan error, 1)
			go func() {
				response, text, err := member.call(newAgent(t, member.dir, member.admin).http, http.MethodPost, "/v1/queues/jobs/keys/acme/"+call, nil)
				if err == nil {
					status, answer = response.StatusCode, text
				}
				answered <- err
			}()
			eventually(t, "the request reaches the leader, or has failed", patience, func() bool {
				m, err := requests.NextMsg(100 * time.Millisecond)
				return len(answered) > 0 || err == nil && strings.Contains(string(m.Data), `"purge"`)
			})
			network.reset() // with the answer on its way
			network.change(linkState{})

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
