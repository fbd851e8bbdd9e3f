//go:build long

package behaviour

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// These tests use the agent as a worker does that has only an ordinary HTTP library and docs/protocol.md.

func withPlainAgent(t *testing.T, test func(t *testing.T, a *harness.Agent)) {
	harness.Virtually(t, func(t *testing.T) {
		test(t, harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: `
queues: [{name: q, priority_levels: [high, low], fair_share: true, history: {max_age: 1h, max_output: 1KiB}}]
`}))
	})
}

// plainPost sends a request to the app socket, and fails the test unless the response has the given status.
func plainPost(a *harness.Agent, status int, path, body string, headers ...string) (http.Header, string) {
	a.T.Helper()
	answer, text, err := a.Call(a.HTTP, http.MethodPost, path, []byte(body), headers...)
	if err != nil || answer.StatusCode != status {
		a.T.Fatalf("%s: %v %s %.300s, want %d", path, err, harness.StatusText(answer), text, status)
	}
	return answer.Header, string(text)
}

func plainJob(a *harness.Agent, seq uint64) (job api.Job) {
	a.Get(fmt.Sprint("/v1/queues/q/jobs/", seq), &job)
	return job
}

func TestAnAnnouncedStopEndsASessionsPulls(t *testing.T) {
	withPlainAgent(t, func(t *testing.T, a *harness.Agent) {
		a.Publish("q", "running")
		app, session := a.SessionApp("q")
		running := app.Hold(1)[0]
		pulled := make(chan int)
		for range 2 {
			other := a.App("q")
			other.Query = app.Query
			go func() { pulled <- len(other.Pull(1, 30*time.Second)) }()
		}
		time.Sleep(time.Second)
		stoppedAt := time.Now()
		plainPost(a, 204, "/v1/session/"+session.ID+"/stop", "")
		harness.Equal(t, "the jobs of the open pulls", <-pulled+<-pulled, 0)
		harness.Equal(t, "the time that they took to end", time.Since(stoppedAt).Round(time.Millisecond), 0)

		a.Publish("q", "later")
		plainPost(a, 204, "/v1/capsules/q/next?wait=30s"+app.Query, "")
		for _, result := range []api.Result{api.Extend, api.Ack} {
			app.Settle = []api.Settlement{{Token: running.Token, Result: result}}
			harness.Equal(t, "the jobs of a later pull", len(app.Pull(1, 30*time.Second)), 0)
		}
		harness.Equal(t, "the time of three later pulls", time.Since(stoppedAt).Round(100*time.Millisecond), 300*time.Millisecond)
		harness.Equal(t, "the settlements that failed", len(app.Failed), 0)
		harness.Equal(t, "the running job", plainJob(a, running.Seq).State, api.JobDone)
		harness.Equal(t, "the attempt of the later job, at another worker", a.App("q").Hold(1)[0].Attempt, 1)
	})
}

func TestOneSettlementNeverCostsTheOthers(t *testing.T) {
	large := `"` + strings.Repeat("x", 2<<10) + `"`
	for name, row := range map[string]struct {
		fields        string
		status        api.Status
		dropped, says string
		state         api.JobState
	}{
		"a large progress":   {`"result":"extend","progress":` + large, api.StatusOK, "progress", "", api.JobRunning},
		"a large output":     {`"result":"ack","output":` + large, api.StatusOK, "output", "", api.JobDone},
		"a very deep output": {`"result":"ack","output":` + strings.Repeat("[", 20_000) + strings.Repeat("]", 20_000), api.StatusOK, "output", "", api.JobDone},
		"a small output":     {`"result":"ack","output":1`, api.StatusOK, "", "", api.JobDone},
		"an invalid delay":   {`"result":"nack","delay":"5"`, api.StatusInvalid, "", "the delay", api.JobRunning},
		"an invalid cost":    {`"result":"ack","cost":-1`, api.StatusInvalid, "", "cost", api.JobRunning},
		"an unknown field":   {`"result":"ack","colour":1`, api.StatusInvalid, "", "colour", api.JobRunning},
		"invalid JSON":       {`"result":"ack","output":NaN`, api.StatusInvalid, "", "output", api.JobRunning},
	} {
		for _, call := range []string{"settle", "capsules/q/pull"} {
			t.Run(name+" in "+call, func(t *testing.T) {
				withPlainAgent(t, func(t *testing.T, a *harness.Agent) {
					a.Publish("q", "x", api.HeaderKey, "noisy")
					a.Publish("q", "x", api.HeaderKey, "quiet")
					jobs := a.App("q").Hold(2)
					list := fmt.Sprintf(`[{"token":%q,%s}, {"token":%q,"result":"ack"}]`, jobs[0].Token, row.fields, jobs[1].Token)
					want := []api.SettleResult{{Token: jobs[0].Token, Status: row.status, Dropped: row.dropped}, {Token: jobs[1].Token, Status: api.StatusOK}}
					var got struct {
						Results []api.SettleResult `json:"results"`
						Failed  []api.SettleResult `json:"settle_failed"`
					}
					if call != "settle" && row.status == api.StatusOK {
						header, _ := plainPost(a, 204, "/v1/"+call, list)
						harness.Equal(t, "the pull reports a dropped field", header.Get(api.HeaderDropped) == "1", row.dropped != "")
					} else {
						path, began := "/v1/"+strings.Replace(call, "pull", "pull?wait=30s", 1), time.Now()
						_, text := plainPost(a, 200, path, list)
						harness.Equal(t, "the time until the answer", time.Since(began).Round(time.Second), 0)
						if err := json.Unmarshal([]byte(text), &got); err != nil {
							t.Fatal(err)
						}
						if call != "settle" {
							got.Results, want = got.Failed, want[:1]
						}
						harness.WantMentions(t, "the error", got.Results[0].Error, row.says)
						got.Results[0].Error = ""
						expect.Equal(t, "the results", got.Results, want)
					}
					first := plainJob(a, jobs[0].Seq)
					harness.Equal(t, "the first job", first.State, row.state)
					harness.Equal(t, "its output was dropped", first.OutputDropped, row.dropped == "output")
					harness.Equal(t, "the other tenant's job", plainJob(a, jobs[1].Seq).State, api.JobDone)
				})
			})
		}
	}
}

func TestUsersTextHasAnASCIIFormInHeaders(t *testing.T) {
	withPlainAgent(t, func(t *testing.T, a *harness.Agent) {
		encoded := map[string]string{
			api.HeaderEncoding: "percent", api.HeaderID: "sync-%E6%9D%B1%E4%BA%AC", api.HeaderKind: "c%2B%2B%20%C3%A9", api.HeaderKey: "%C3%A9%2B100%25",
			api.HeaderLock: "%C3%A9%2B100%25", "Fairlead-Header-City": "%E6%9D%B1",
		}
		headers := []string{api.HeaderPriority, "%68igh"}
		for name, value := range encoded {
			headers = append(headers, name, value)
		}
		job := plainJob(a, a.Publish("q", "x", headers...).Seq)
		harness.Equal(t, "the job", fmt.Sprint(job.ID, "|", job.Kind, "|", job.Key, "|", job.Lock, "|", job.Priority), "sync-東京|c++ é|é+100%|é+100%|0")
		got, _ := plainPost(a, 200, "/v1/capsules/q/next", "", api.HeaderEncoding, "percent")
		for name, value := range encoded {
			harness.Equal(t, name, got.Get(name), value)
		}

		harness.Equal(t, "the same id in UTF-8 is a duplicate", a.Publish("q", "x", api.HeaderKey, encoded[api.HeaderKey], api.HeaderID, "sync-東京").Duplicate, true)
		for _, id := range []string{"100%", "sync-%E6"} {
			harness.Equal(t, "an id without the header", plainJob(a, a.Publish("q", "x", api.HeaderID, id).Seq).ID, id)
			got, _ = plainPost(a, 200, "/v1/capsules/q/next", "")
			harness.Equal(t, "that id in a delivery", got.Get(api.HeaderID), id)
		}
		for id, says := range map[string]string{"100%": "%25", "%FF": "UTF-8", "a%0Ab": "control character"} {
			_, text := plainPost(a, 400, "/v1/queues/q/messages", "x", api.HeaderEncoding, "percent", api.HeaderID, id)
			harness.WantMentions(t, id, text, "invalid_header", says)
		}
		_, text := plainPost(a, 400, "/v1/capsules/q/next", "", api.HeaderEncoding, "base64")
		harness.WantMentions(t, "another encoding", text, "invalid_header", "percent")
	})
}

func TestTheStepsOfTheProtocolPageUseAllHandlers(t *testing.T) {
	steps, _, _ := strings.Cut(harness.ReadText(t, "../../docs/protocol.md"), "\n## Rules for all calls")
	harness.WantMentions(t, "the steps of a worker", steps, "Fairlead-Slots: 32")
	withPlainAgent(t, func(t *testing.T, a *harness.Agent) {
		for range 32 {
			a.Publish("q", "x")
		}
		path := "/v1/capsules/q/next?wait=30s&session=" + a.Session().ID
		for range 32 {
			plainPost(a, 200, path, "", api.HeaderSlots, "32")
		}
	})
}

func TestALookupSaysThatNoWorkerAsksForAJob(t *testing.T) {
	withPlainAgent(t, func(t *testing.T, a *harness.Agent) {
		a.Publish("q", "x")
		seq := a.Publish("q", "x", api.HeaderID, "second").Seq
		says := func() string {
			const line = "no worker asks"
			return fmt.Sprint(plainJob(a, seq).NoWorker, strings.Contains(a.MustRun("job", "q", "--id", "second"), line))
		}
		harness.Equal(t, "without a worker", says(), "true true")
		a.App("q").Hold(1)
		time.Sleep(time.Second)
		harness.Equal(t, "beside a busy worker", says(), "false false")
	})
}
