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
)

// checkPublish returns "new", "duplicate", or the code and the reason of the refusal.
func checkPublish(a *harness.Agent, query string, headers ...string) string {
	a.T.Helper()
	answer, text, err := a.Call(a.HTTP, "POST", "/v1/queues/jobs/check?"+query, nil, headers...)
	if err != nil {
		a.T.Fatal(err)
	}
	if answer.StatusCode != http.StatusOK {
		return describeOutcome(false, a.DecodeError(answer, text))
	}
	var checked api.Checked
	if err := json.Unmarshal(text, &checked); err != nil {
		a.T.Fatal(err)
	}
	return describeOutcome(checked.Duplicate, nil)
}

func describeOutcome(duplicate bool, refused *api.Error) string {
	switch {
	case refused != nil:
		return strings.TrimSpace(fmt.Sprint(refused.Code, " ", refused.Reason))
	case duplicate:
		return "duplicate"
	}
	return "new"
}

func startJobsQueue(t *testing.T, settings string) *harness.Pool {
	return harness.StartPool(t, harness.StartNATS(t), 2, "queues: [{name: jobs, "+settings+"}]\ncapsules: [{name: main, queues: [jobs], concurrency: 100}]")
}

// A transaction checks its jobs until one is refused. All that were accepted must then be stored, and few more would fit.
func TestAllJobsThatPassTheirChecksAreStored(t *testing.T) {
	const size = 10_000
	delayed := []string{api.HeaderDelay, "1h"}
	for name, c := range map[string]struct {
		settings string
		headers  []string
		tenants  int
		refusal  string
		slack    int // how many more the publishes may store, because of their credits
	}{
		"a count":                   {"limits: {max_messages: 10}", nil, 1, "queue_full max_messages", 0},
		"a count, several tenants":  {"fair_share: true, limits: {max_messages: 10}", nil, 3, "queue_full max_messages", 0},
		"bytes":                     {"limits: {max_bytes: 256KiB}", nil, 2, "queue_full max_bytes", 0},
		"a tenant's count":          {"fair_share: true, limits: {max_messages_per_key: 4}", nil, 2, "queue_full max_messages_per_key", 0},
		"a share of the count":      {"fair_share: {storage: true}, limits: {max_messages: 20}", nil, 1, "queue_full share", 1},
		"a share of the bytes":      {"fair_share: {storage: true}, limits: {max_bytes: 1MiB}", nil, 2, "queue_full share", 2},
		"the reserve for follow-up": {"fair_share: {storage: true}, limits: {max_bytes: 1MiB}", nil, 1000, "queue_full max_bytes", 1},
		"a tenant's delayed jobs":   {"fair_share: true, limits: {max_delayed_per_key: 4}", delayed, 2, "queue_full max_delayed_per_key", 0},
		"delayed bytes":             {"storage: {delayed_bytes: 1MiB}", delayed, 1, "queue_full max_bytes", 1},
		"a share of delayed bytes":  {"fair_share: {storage: true}, storage: {delayed_bytes: 1MiB}", delayed, 1, "queue_full share", 2},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			a := startJobsQueue(t, c.settings).At(1)
			headers := func(i int) []string {
				return append([]string{api.HeaderKey, fmt.Sprintf("t%03d", i%c.tenants), api.HeaderID, fmt.Sprintf("%04d", i)}, c.headers...)
			}
			publish := func(i int) string {
				published, refused := a.TryPublish("jobs", strings.Repeat("x", size), headers(i)...)
				return describeOutcome(published.Duplicate, refused)
			}
			harness.Equal(t, "an earlier job", publish(0), "new")
			end, outcome := 0, "new"
			for outcome == "new" && end < 1000 {
				end++
				own := (end - 1) / c.tenants
				others := end - 1 - own
				outcome = checkPublish(a, fmt.Sprintf("size=%d&ahead=%d&ahead_bytes=%d&others=%d&others_bytes=%d", size, own, own*size, others, others*size), headers(end)...)
			}
			harness.Equal(t, "the check's refusal", outcome, c.refusal)
			for i := 1; i < end; i++ {
				harness.Equal(t, fmt.Sprint("job ", i, " of ", end-1), publish(i), "new")
			}
			for i := end; publish(i) == "new"; i++ {
				if i == end+c.slack {
					t.Fatalf("the check refused job %d, but job %d was stored", end, i)
				}
			}
			harness.Equal(t, "a duplicate needs no room", checkPublish(a, fmt.Sprint("ahead=100&size=", size), headers(0)...), "duplicate")
		})
	}
}

func TestACheckAnswersLikeItsPublish(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := startJobsQueue(t, "priority_levels: 2, limits: {max_payload: 1KiB}").At(1)
		same := func(want string, size int, headers ...string) {
			t.Helper()
			harness.Equal(t, fmt.Sprint("the check of ", headers), checkPublish(a, fmt.Sprint("size=", size), headers...), want)
			published, refused := a.TryPublish("jobs", strings.Repeat("x", size), headers...)
			harness.Equal(t, fmt.Sprint("the publish of ", headers), describeOutcome(published.Duplicate, refused), want)
		}
		same("new", 1024)
		same("payload_too_large", 1025)
		same("priority_out_of_range", 1, api.HeaderPriority, "2")
		for i, headers := range [][]string{
			nil, {api.HeaderDedup, "unfinished"}, {api.HeaderDelay, "1h"},
			{api.HeaderPrefix + api.OnceHeader, "now"}, {api.HeaderPrefix + api.OnceHeader, "later", api.HeaderDelay, "1h"},
		} {
			headers = append(headers, api.HeaderID, fmt.Sprint(i))
			same("new", 1, headers...)
			same("duplicate", 1, headers...)
		}
		same("new", 1, api.HeaderID, "0", api.HeaderDedup, "none")
		same("new", 1, api.HeaderID, "0", api.HeaderDelay, "1h")
		same("new", 1, api.HeaderID, "2")
		same("new", 1, api.HeaderID, "cancelled")
		if err := a.AdminCall("POST", "/v1/queues/jobs/cancel", `{"id":"cancelled"}`, new(api.Cancelled)); err != nil {
			t.Fatal(err)
		}
		same("new", 1, api.HeaderID, "cancelled")
		harness.Equal(t, "a negative size", checkPublish(a, "size=-1"), "bad_request")
	})
}

func TestACheckAcceptsWhatItCannotKnowToFail(t *testing.T) {
	for name, c := range map[string]struct{ settings, query string }{
		"a ring":                  {"limits: {max_messages: 2, overflow: ring}", "ahead=5"},
		"a tenant in the payload": {"fair_share: {key_from: {json: tenant}}, limits: {max_messages_per_key: 2}", "ahead=5"},
		"compressed payloads":     {"compress: {min_bytes: 1KiB}, limits: {max_bytes: 64KiB}", "size=100000&ahead=5&ahead_bytes=500000"},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			harness.Equal(t, "the check", checkPublish(startJobsQueue(t, c.settings).At(1), c.query), "new")
		})
	}
}

func TestACheckCountsEachLevelOfATenantSeparately(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := startJobsQueue(t, "priority_levels: 3, fair_share: true, limits: {max_messages_per_key: 2}").At(1)
		harness.Equal(t, "behind two of its level", checkPublish(a, "ahead=3&ahead_other_levels=1"), "queue_full max_messages_per_key")
		harness.Equal(t, "behind one of its level", checkPublish(a, "ahead=3&ahead_other_levels=2"), "new")
	})
}

func TestFinishedJobsDoNotFailACheck(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := startJobsQueue(t, "limits: {max_messages: 3}").At(1)
		for range 3 {
			a.Publish("jobs", "x")
		}
		running := a.App("main").Hold(3)
		harness.Equal(t, "while they run", checkPublish(a, ""), "queue_full max_messages")
		a.Settle(api.Settlement{Token: running[0].Token, Result: api.Ack})
		harness.Equal(t, "after one has ended", checkPublish(a, ""), "new")
		harness.Equal(t, "a second job", checkPublish(a, "ahead=1"), "queue_full max_messages")
	})
}

func TestTheCheckOfAFollowUpMayExceedItsShare(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := startJobsQueue(t, "fair_share: {storage: true}, limits: {max_messages: 40}").At(1)
		for range 20 {
			a.Publish("jobs", "x", api.HeaderKey, "acme")
		}
		from := []string{api.HeaderKey, "acme", api.HeaderDelivery, a.App("main").Hold(1)[0].Token}
		harness.Equal(t, "from a view", checkPublish(a, "", api.HeaderKey, "acme"), "queue_full share")
		for range 10 { // a check uses up no follow-up
			harness.Equal(t, "from a handler", checkPublish(a, "size=100000", from...), "new")
		}
		harness.Equal(t, "an import", checkPublish(a, "size=100000&ahead=9&ahead_bytes=900000", from...), "queue_full share")
	})
}

func TestACheckFailsWithoutNATS(t *testing.T) {
	for name, state := range map[string]harness.LinkState{"gone": {Refused: true}, "frozen": {ToServer: true, ToAgent: true}} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			link := harness.StartNATS(t).Link(t)
			a := harness.StartAgent(t, harness.Settings{NATS: link.URL, YAML: "queues: [{name: jobs}]"})
			a.Publish("jobs", "x")
			link.Set(state)
			if state.Refused {
				link.Reset()
			}
			for _, headers := range [][]string{nil, {api.HeaderID, "1"}, {api.HeaderDelay, "1h"}} {
				began := time.Now()
				harness.Equal(t, fmt.Sprint("the check of ", headers), checkPublish(a, "", headers...), string(api.CodeBroker))
				if took := time.Since(began); took > 10*time.Second {
					t.Errorf("the check of %v took %v", headers, took)
				}
			}
			link.Set(harness.LinkState{})
		})
	}
}
