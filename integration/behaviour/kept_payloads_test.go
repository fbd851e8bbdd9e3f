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

const keptPayloads = `
queues:
  - {name: jobs, fair_share: true, priority_levels: [high, low], history: {max_payload: 2KiB}}
capsules: [{name: q, queues: [jobs], concurrency: 10000}]
`

func jobWithPayload(a *harness.Agent, seq uint64) (job api.Job) {
	a.Get(fmt.Sprint("/v1/queues/jobs/jobs/", seq, "?payload=true"), &job)
	return job
}

// publishAndAck publishes a job of the tenant acme, runs it, and returns its sequence.
func publishAndAck(a *harness.Agent, payload string, headers ...string) uint64 {
	a.Publish("jobs", payload, append(headers, api.HeaderKey, "acme")...)
	return a.RunNext(api.Settlement{Result: api.Ack}).Seq
}

func TestTheHistoryKeepsPayloadsUpToItsLimit(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 2, keptPayloads)
		a := p.At(1 - p.Leader())
		atLimit := strings.Repeat("s", 2048)
		for _, compress := range []string{"false", "true"} {
			for _, payload := range []string{"", "two\nlines", "\xff\x00", atLimit} {
				job := jobWithPayload(a, publishAndAck(a, payload, api.HeaderCompress, compress, "Content-Type", "text/csv", "Fairlead-Header-X-Note", `"é"`))
				harness.Equal(t, "the payload", string(job.Payload()), payload)
				harness.Equal(t, "the rest", fmt.Sprint(job.State, job.Headers, job.ContentType, job.PayloadNote), `donemap[x-note:"é"]text/csv`)
			}
			job := jobWithPayload(a, publishAndAck(a, atLimit+"!", api.HeaderCompress, compress))
			harness.Equal(t, "the size of a payload above the limit", len(job.Payload()), 0)
			harness.WantText(t, job.PayloadNote, "2049 bytes", "history.max_payload")
		}

		seq := publishAndAck(a, "secret", api.HeaderID, "export")
		shows := func(path string) bool {
			_, text, _ := a.Call(a.HTTP, http.MethodGet, "/v1/queues/jobs/jobs"+path, nil)
			return strings.Contains(string(text), "secret") || strings.Contains(string(text), "c2VjcmV0")
		}
		harness.Equal(t, "a lookup by id shows it", shows("?id=export&payload=true"), true)
		for _, path := range []string{"", "?state=done&payload=true", "?id=export", "?id=export&wait=1s", fmt.Sprint("/", seq), fmt.Sprint("/", seq, "?wait=1s")} {
			harness.Equal(t, path+" shows it", shows(path), false)
		}
		erased := harness.AdminQueueCall[api.Erased](a, http.StatusOK, http.MethodPost, "/keys/acme/erase", "")
		harness.Equal(t, "the answer says that payloads remain", erased.PayloadsRemain, true)
		harness.Equal(t, "it is shown after the erasure", shows(fmt.Sprint("/", seq, "?payload=true")), false)
	})
}

func TestALookupSaysWhyAnEndedJobHasNoPayload(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		p := harness.StartPool(t, server, 1, strings.Replace(keptPayloads, "max_payload: 2KiB", "max_age: 1h", 1))
		a := p.At(p.Leader())
		early := publishAndAck(a, "early")
		harness.WantText(t, jobWithPayload(a, early).PayloadNote, "set history.max_payload")
		a.Reload("max_age: 1h", "max_payload: 2KiB", "reloaded")
		time.Sleep(5 * time.Second)
		harness.WantText(t, jobWithPayload(a, early).PayloadNote, "before history.max_payload was set")
		purged := a.Publish("jobs", "purged").Seq
		harness.AdminQueueCall[api.Purged](a, http.StatusOK, http.MethodPost, "/purge", "")
		harness.WantText(t, jobWithPayload(a, purged).PayloadNote, "ended as purged")
	})
}

func TestKeptPayloadsOutlastTheirLeader(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 2, keptPayloads)
		leader := p.Leader()
		a := p.At(1 - leader)
		ended := publishAndAck(a, "ended before")
		a.Publish("jobs", "ran through it")
		running := a.App("q").Hold(1)[0]
		p.Kill(leader)
		harness.Eventually(t, "the ack is confirmed", harness.Timeout, func() bool {
			return a.SettleOne(running, api.Settlement{Result: api.Ack}) == api.StatusOK
		})
		harness.Equal(t, "the first payload", *jobWithPayload(a, ended).Data, "ended before")
		harness.Equal(t, "the second payload", *jobWithPayload(a, running.Seq).Data, "ran through it")
	})
}

func TestATrimByShareKeepsASmallTenantsPayload(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		file := strings.Replace(keptPayloads, "fair_share: true", "fair_share: {storage: true}, storage: {history_bytes: 1MiB}", 1)
		p := harness.StartPool(t, harness.StartNATS(t), 1, file)
		a := p.At(p.Leader())
		small := publishAndAck(a, "small")
		var first uint64
		for round := range 20 {
			for range 40 {
				a.Publish("jobs", strings.Repeat("x", 2000), api.HeaderKey, "flood")
			}
			if taken := a.App("q").Take(40, 40); round == 0 {
				first = taken[0].Seq
			}
			time.Sleep(time.Second)
		}
		a.WantJobCallError(http.MethodGet, fmt.Sprint("/v1/queues/jobs/jobs/", first), "", api.CodeUnknownJob, "history")
		harness.Equal(t, "the payload", *jobWithPayload(a, small).Data, "small")
	})
}

func TestOnlyALookupOfThePayloadShowsADjangoTasksArguments(t *testing.T) {
	const output = `{"return_value":"welcome","task":"app.sign_in","args":["tulip"],"kwargs":{"pin":"tulip"},"queue":"default","priority":0,` +
		`"run_after":null,"enqueued_at":"2030-01-02T03:04:05+00:00","tenant":null}`
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartPool(t, harness.StartNATS(t), 1, strings.Replace(keptPayloads, "max_payload: 2KiB", "max_age: 1h", 1)).At(0)
		a.Publish("jobs", "x", api.HeaderID, "task")
		seq := fmt.Sprint("/", a.RunNext(api.Settlement{Result: api.Ack, Output: output}).Seq)
		check := func(method, path, body string, arguments int) {
			_, text, err := a.Call(a.HTTP, method, "/v1/queues/jobs/jobs"+path, []byte(body))
			if err != nil || !strings.Contains(string(text), "welcome") || strings.Count(string(text), "tulip") != arguments {
				t.Errorf("%s: want the return value and %d arguments in %s (%v)", path, arguments, text, err)
			}
		}
		for _, path := range []string{"", "?state=done", "?id=task", "?id=task&wait=1s", seq, seq + "?wait=1s"} {
			check(http.MethodGet, path, "", 0)
		}
		check(http.MethodPost, "/wait", `{"ref":1,"id":"task","wait":"1s"}`+"\n", 0)
		for _, path := range []string{"?id=task&payload=true", seq + "?payload=true"} {
			check(http.MethodGet, path, "", 2)
		}
	})
}
