//go:build long

package behaviour

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const tokenHeader = api.HeaderPrefix + api.OnceHeader

// publishToken publishes a job of acme with the id "task". Its payload is its token.
func publishToken(a *harness.Agent, token, dedup string, headers ...string) api.Published {
	a.T.Helper()
	return a.Publish("jobs", token, append(headers, api.HeaderKey, "acme", api.HeaderID, "task", api.HeaderDedup, dedup, tokenHeader, token)...)
}

func TestATokenDetectsOnlyItsOwnRepeats(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: idQueue}
		a, b := harness.StartAgent(t, s), harness.StartAgent(t, s)
		app := a.App("jobs")
		for i, dedups := range [][2]string{{"none", "none"}, {"none", "window"}, {"window", "window"}, {"window", "none"}, {"unfinished", "unfinished"}} {
			token := fmt.Sprint("token", i)
			first := publishToken(a, token, dedups[0])
			harness.Equal(t, "the first publish is a duplicate", first.Duplicate, false)
			first.Duplicate = true
			harness.Equal(t, "a repeat while the job waits", publishToken(b, token, dedups[1]), first)
			job := app.Take(1, 10)[0]
			harness.Equal(t, "the job", fmt.Sprint(string(job.Payload()), " ", job.ID, " ", job.Headers), token+" task map[]")
			app.Flush()
			harness.Equal(t, "a repeat after the job's end", publishToken(b, token, dedups[1]), first)
		}
		app.WantEmpty()
		harness.Equal(t, "another tenant's token is a duplicate", a.Publish("jobs", "x", api.HeaderID, "task", tokenHeader, "token0").Duplicate, false)
		time.Sleep(time.Hour)
		harness.Equal(t, "a repeat after the window is a duplicate", publishToken(a, "token0", "none").Duplicate, false)
		harness.Equal(t, "a new token for an unfinished id is a duplicate", publishToken(a, "new", "unfinished").Duplicate, true)
		var status api.AgentStatus
		b.Get("/v1/status", &status)
		harness.Equal(t, "publish_tokens", status.PublishTokens, true)
	})
}

func TestATokenOfADelayedJobHoldsWhenTheJobIsDue(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: idQueue})
		at := time.Now().Add(5 * time.Second).Format(time.RFC3339Nano)
		timings := map[string][]string{"at": {api.HeaderAt, at}, "delay": {api.HeaderDelay, "5s"}}
		publishToken(a, "cancelled", "window", api.HeaderAt, at)
		cancelID(a, "task")
		harness.Equal(t, "a repeat of a cancelled job is a duplicate", publishToken(a, "cancelled", "window", api.HeaderAt, at).Duplicate, true)
		for token, timing := range timings {
			first := publishToken(a, token, "none", timing...)
			harness.Equal(t, "the first publish is delayed", first.Delayed != "" && !first.Duplicate, true)
			first.Duplicate = true
			harness.Equal(t, "a repeat while the job is delayed", publishToken(a, token, "window", timing...), first)
		}
		app := a.App("jobs")
		harness.Equal(t, "the jobs", strings.Join(slices.Sorted(slices.Values(harness.Payloads(app.Take(2, 10)))), " "), "at delay")
		app.Flush()
		harness.Equal(t, "a due repeat of a cancelled job is a duplicate", publishToken(a, "cancelled", "window", api.HeaderAt, at).Duplicate, true)
		for _, when := range []string{"after the job's end", "after a restart of NATS"} {
			for token, timing := range timings {
				harness.Equal(t, "the repeat of "+token+" is a duplicate "+when, publishToken(a, token, "window", timing...).Duplicate, true)
			}
			server.Restart(func() {})
			time.Sleep(15 * time.Second)
		}
		app.WantEmpty()
	})
}

func TestARefusedPublishDoesNotUseUpItsToken(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: jobs, limits: {max_bytes: 64KiB}}]\n"})
		at := time.Now().Add(5 * time.Second).Format(time.RFC3339Nano)
		// The agent refuses this job after it has stored the marker.
		_, refusal := a.TryPublish("jobs", strings.Repeat("x", 64<<10), api.HeaderKey, "acme", api.HeaderID, "task", tokenHeader, "token", api.HeaderAt, at)
		harness.Equal(t, "the refusal", refusal.Code, api.CodeQueueFull)
		time.Sleep(10 * time.Second)
		harness.Equal(t, "the first repeat is a duplicate", publishToken(a, "token", "window", api.HeaderAt, at).Duplicate, false)
		harness.Equal(t, "the second repeat is a duplicate", publishToken(a, "token", "window", api.HeaderAt, at).Duplicate, true)
		app := a.App("jobs")
		harness.Equal(t, "the job", harness.Payloads(app.Take(1, 10))[0], "token")
		app.WantEmpty()
	})
}

func TestATokenThatCannotBeHonouredIsRefused(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: idQueue})
		for want, headers := range map[string][]string{
			"needs a job with an id": {tokenHeader, "t"},
			"the replace option":     {tokenHeader, "t", api.HeaderID, "x", api.HeaderReplace, "true"},
			"the limit is 128":       {tokenHeader, strings.Repeat("t", 129), api.HeaderID, "x"},
		} {
			if _, refusal := a.TryPublish("jobs", "x", headers...); refusal == nil || !strings.Contains(refusal.Message, want) {
				t.Errorf("want a refusal with %q, got %v", want, refusal)
			}
		}
	})
}

// A cluster checks a write in other code than a single server does, and a token's lookup depends on the order of those checks.
func TestATokenHoldsInAFullReplicatedQueue(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{NATS: harness.StartCluster(t).URL, YAML: "queues: [{name: jobs, storage: {replicas: 3}, limits: {max_messages: 3, overflow: ring}}]\n"})
	at := time.Now().Add(time.Hour).Format(time.RFC3339)
	for _, isRepeat := range []bool{false, true} {
		harness.Equal(t, "the delayed job is a duplicate", publishToken(a, "delayed", "window", api.HeaderAt, at).Duplicate, isRepeat)
		for i := range 5 {
			harness.Equal(t, "a job is a duplicate", publishToken(a, fmt.Sprint(i), "window").Duplicate, isRepeat)
		}
	}
	harness.Equal(t, "the due repeat is a duplicate", publishToken(a, "delayed", "window", api.HeaderAt, "2020-01-01T00:00:00Z").Duplicate, true)
}
