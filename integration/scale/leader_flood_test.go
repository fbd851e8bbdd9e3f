//go:build long

package scale

import (
	"encoding/json"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

func TestFloodOfExpiredJobs(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	yaml := strings.Replace(harness.JournalYAML, "name: q", "name: q, priority_levels: 2, ttl: 1s", 1)
	s := harness.NewJournalFixture(t, "", yaml)
	s.Agent.Publish("q", "urgent", "Fairlead-Priority", "0", "Fairlead-TTL", "1h")
	s.Agent.Stop()
	const small = 20_000
	jobs := harness.BySize(scaletest.Size(200_000), small)
	s.Server.Flood(jobs, func(int) string { return "fl.q.q.p1._" }, strconv.Itoa)
	time.Sleep(time.Second) // the ttl
	lead := harness.StartAgent(t, s.Settings)
	harness.Eventually(t, "the first agent leads", harness.Timeout, func() bool { return harness.CountTerms(lead) == 1 })
	member := harness.StartAgent(t, harness.Settings{ID: "b", NATS: s.Server.URL, YAML: yaml})
	app, began := member.App("c"), time.Now()
	harness.Equal(t, "urgent jobs", len(app.Pull(64, harness.Timeout)), 1)
	urgent := time.Since(began)
	member.Publish("q", "last", "Fairlead-Priority", "1", "Fairlead-TTL", "1h")
	harness.Equal(t, "jobs behind the flood", len(app.Pull(64, harness.Timeout)), 1)
	scaletest.Report(t, "the urgent job took %d ms, the flood %d ms", urgent.Milliseconds(), time.Since(began).Milliseconds())
	if jobs > small { // a small flood is over too soon to compare
		harness.Equal(t, "it came early", urgent < time.Since(began)/2, true)
	}
	harness.Equal(t, "it met the target", urgent <= harness.TimeLimit(250*time.Millisecond), true)
	harness.Equal(t, "terms", harness.CountTerms(lead, member), 1)
}

func TestFloodOfRejects(t *testing.T) {
	harness.BenchmarkOnly(t)
	jobs := scaletest.Size(50_000)
	yaml := "queues: [{name: q}]\ncapsules: [{name: c, queues: [q], concurrency: 60000, lease: 10m}]\n"
	s := harness.NewJournalFixture(t, "", yaml)
	s.Finish(1)
	member := harness.StartAgent(t, harness.Settings{ID: "b", NATS: s.Server.URL, YAML: yaml})
	s.Server.Flood(jobs+1, func(int) string { return "fl.q.q.d._" }, strconv.Itoa)
	bystander := member.App("c").Hold(1)[0]
	batches := make([][]api.Settlement, jobs/1000)
	for i := range batches {
		for _, d := range member.App("c").Hold(1000) {
			batches[i] = append(batches[i], api.Settlement{Token: d.Token, Result: api.Reject})
		}
	}
	var apps sync.WaitGroup
	defer apps.Wait()
	for _, batch := range batches {
		apps.Go(func() { member.Settle(batch...) })
	}
	letters := func() int {
		var state struct{ Messages int }
		_ = json.Unmarshal(s.Request("$JS.API.STREAM.INFO.FL_DEAD_q", nil)["state"], &state) // unreadable counts as none
		return state.Messages
	}
	harness.Eventually(t, "the flood has begun", harness.Timeout, func() bool { return letters() > 0 })
	began := time.Now()
	harness.Equal(t, "the bystander's ack", member.SettleOne(bystander, api.Settlement{Result: api.Ack}), api.StatusOK)
	scaletest.Report(t, "the ack took %d ms, and came after %d dead letters", time.Since(began).Milliseconds(), letters())
	harness.Equal(t, "it passed the flood", letters() < jobs/4, true)
}

func TestFloodOfRetries(t *testing.T) {
	harness.BenchmarkOnly(t)
	s := harness.NewJournalFixture(t, "", harness.JournalYAML)
	for range scaletest.Size(40) {
		s.BackOff(s.Agent, 5000, "connection refused")
	}
	first := harness.HighWaterMiB(s.Agent)
	harness.Equal(t, "terms", harness.CountTerms(s.Agent), 1)
	s.FailOver()
	second := harness.HighWaterMiB(s.Agent)
	scaletest.Report(t, "the leader took %d MiB, its successor %d", first, second)
	harness.Equal(t, "both stay under 200 MiB", max(first, second) < 200, true)
}
