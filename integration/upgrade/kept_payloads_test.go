//go:build long

package upgrade

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestARollbackShowsNoKeptPayload(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const keeping, plain = "queues: [{name: q, history: {max_payload: 1KiB}}]\n", "queues: [{name: q, history: 24h}]\n"
	server := harness.StartNATS(t)
	start := func(id, binary, file string) *harness.Agent {
		a := harness.StartAgent(t, harness.Settings{ID: id, NATS: server.URL, Binary: binary, YAML: file})
		harness.Eventually(t, "the queue has a leader", harness.Timeout, func() bool { return a.AdminCall("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
		return a
	}
	a := start("writer", harness.Fairlead, keeping)
	a.Publish("q", "secret", "Content-Type", "text/secret", "Fairlead-Header-X-Note", "secret")
	path := fmt.Sprint("/v1/queues/q/jobs/", a.RunNext(api.Settlement{Result: api.Ack, Output: `"result"`}).Seq)
	a.Stop()

	a = start("old", harness.ReleasedAgent(t, harness.WithOutbox), plain)
	for _, lookup := range []string{path, path + "?payload=true", "/v1/queues/q/jobs?state=done&payload=true"} {
		_, text, err := a.Call(a.HTTP, "GET", lookup, nil)
		harness.Equal(t, lookup, err, nil)
		harness.WantText(t, string(text), `"state":"done"`, `"output":"result"`)
		harness.Equal(t, lookup+" shows the input", strings.Contains(string(text), "secret") || strings.Contains(string(text), "c2VjcmV0"), false)
	}
	a.Stop()

	a = start("reader", harness.Fairlead, keeping)
	harness.Eventually(t, "the payload is shown again", harness.Timeout, func() bool {
		var job api.Job
		a.Get(path+"?payload=true", &job)
		return string(job.Payload()) == "secret"
	})
}

func TestAnOlderAgentIgnoresNoRequestOfASupportDesk(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	old := harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, Binary: harness.ReleasedAgent(t, harness.WithOutbox), YAML: "queues: [{name: q, history: 24h}]\n"})
	old.Publish("q", "input")
	seq := old.RunNext(api.Settlement{Result: api.Ack}).Seq
	current := harness.StartAgent(t, harness.Settings{ID: "new", NATS: server.URL, Binary: harness.Fairlead, YAML: "coordination: {lead: false}\nqueues: [{name: q, history: 24h}]\n"})

	old.WantJobCallError("GET", "/v1/queues/q/jobs?since=1h", "", api.CodeBadRequest, "since")
	harness.WantText(t, old.MustRun("job", "q", fmt.Sprint(seq), "--payload"), "no payload", "before 1.3.0")
	for query, want := range map[string]int{"since=1h": 1, "until=1h": 0} { // the older leader sends every job
		var list api.JobList
		current.Get("/v1/queues/q/jobs?"+query, &list)
		harness.Equal(t, "jobs with "+query, len(list.Jobs), want)
	}
	refusal := current.AdminCall("POST", "/v1/queues/q/rerun", fmt.Sprintf(`{"seq":%d}`, seq), new(api.Rerun))
	harness.WantText(t, refusal.Error(), "history.max_payload")
}
