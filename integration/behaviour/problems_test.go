//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAQueueThatNeverHadALeaderSaysSo(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const both = "queues: [{name: orphan}, {name: jobs}]\n"
	server, address := harness.StartNATS(t), fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	harness.StartAgent(t, harness.Settings{ID: "leads", NATS: server.URL, YAML: "queues: [{name: jobs}]\n"})
	a := harness.StartAgent(t, harness.Settings{ID: "follows", NATS: server.URL, Probes: address, YAML: both + "coordination: {lead: false}\n"})
	a.Publish("jobs", "x")
	a.AwaitMetrics(address, harness.Metrics{
		"fairlead_queue_problem{queue=orphan,reason=no_leader}": 1, "fairlead_queue_serving{queue=orphan}": 0,
		"fairlead_queue_serving{queue=jobs}": 1, "fairlead_waiting_messages{priority=0,queue=jobs}": 1,
	})
	harness.WantMentions(t, "status", a.MustRun("status"), "queue orphan cannot serve", "coordination.lead")
	harness.WantMentions(t, "queues", a.MustRun("queues"), "orphan cannot serve", "jobs")
	awaitLog(a, "reason=no_leader")
	var list api.QueueList
	a.Get("/v1/queues", &list)
	for _, q := range list.Queues {
		harness.Equal(t, q.Name+" is unknown", q.Unknown, q.Name == "orphan")
		harness.Equal(t, q.Name+" has a job", q.Waiting == 1, q.Name == "jobs")
	}

	last := harness.StartAgent(t, harness.Settings{ID: "last", NATS: server.URL, YAML: both})
	a.AwaitMetrics(address, harness.Metrics{"fairlead_queue_serving{queue=orphan}": 1})
	last.Kill()
	a.AwaitMetrics(address, harness.Metrics{"fairlead_queue_serving{queue=orphan}": 0})
}

func TestDeepJSONDoesNotKillTheAgent(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: jobs, limits: {max_payload: 8MiB}, fair_share: {enabled: true, key_from: {json: tenant}}}]\n"})
	_, refused := a.TryPublish("jobs", strings.Repeat("[", 6_000_000))
	harness.WantMentions(t, "the refusal", fmt.Sprint(refused), "nested deeper than 10000")
	harness.Equal(t, "the next key", a.Publish("jobs", `{"tenant":"acme"}`).Key, "acme")
}

func TestStatusNamesTheConcurrencyThatLimitsWorkers(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: jobs}]\n"})
		a.Batch("jobs", harness.BatchJobs(50, "m", harness.BatchJob{})...)
		a.App("jobs").Hold(10)
		answer, _, err := a.Call(a.HTTP, "POST", "/v1/capsules/jobs/pull?max=40", nil)
		if err != nil {
			t.Fatal(err)
		}
		harness.Equal(t, "the concurrency", answer.Header.Get(api.HeaderConcurrency), "10")
		harness.Equal(t, "the limit", answer.Header.Get(api.HeaderLimited), "concurrency")
		harness.WantMentions(t, "status", a.MustRun("status"), "all 10 slots", "capsules[].concurrency")
	})
}

// Members hear from their leaders while the agent is still being put together. The starts go on until that has happened.
func TestStartsBesideManyLedQueues(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server, yaml := harness.StartNATS(t), "queues:\n"
	for i := range 50 {
		yaml += fmt.Sprintf("  - {name: q%d}\n", i)
	}
	harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: yaml})
	sent := overhear(t, server.Connect(), "fl.lead.*", nats.InboxPrefix+"fl.>")
	for starts, hits := 0, 0; starts < 50 || hits == 0; starts++ {
		if starts == 200 {
			t.Fatalf("in %d starts, no leader has answered before the agent was ready", starts)
		}
		a := harness.Launch(t, harness.Settings{NATS: server.URL, YAML: yaml + "coordination: {lead: false}\n"})
		answered := awaitLeadersAnswer(t, sent)
		a.AwaitSocket()
		a.Stop()
		if answered.Before(readyAt(a)) {
			hits++
		}
		for len(sent) > 0 {
			<-sent
		}
	}
}

// awaitLeadersAnswer returns the time at which it has overheard the first answer to a request for a leader.
func awaitLeadersAnswer(t *testing.T, sent <-chan *nats.Msg) time.Time {
	asked := map[string]bool{} // by the subject for the answer
	for timeout := time.After(harness.Timeout); ; {
		select {
		case m := <-sent:
			if asked[m.Subject] {
				return time.Now()
			}
			if strings.HasPrefix(m.Subject, "fl.lead.") {
				asked[m.Reply] = true
			}
		case <-timeout:
			t.Fatalf("no leader has answered the starting agent: %v", asked)
		}
	}
}

// readyAt returns the time at which an agent has logged that it is ready.
func readyAt(a *harness.Agent) time.Time {
	for line := range strings.Lines(a.Stderr.String()) {
		if stamp, _, _ := strings.Cut(line, " "); strings.Contains(line, " ready: ") {
			at, err := time.Parse(hclog.TimeFormat, stamp)
			harness.Equal(a.T, "reading the time in the log", err, nil)
			return at
		}
	}
	a.T.Fatal("the agent has not logged that it is ready")
	return time.Time{}
}

func TestMetricsLeaveOutWorkThatCannotRun(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const runnable = "fairlead_runnable_messages{priority=0,queue=jobs}"
	address := fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	a := harness.StartAgent(t, harness.Settings{Probes: address, YAML: "queues: [{name: jobs, fair_share: true, concurrency_per_key: 2}]\n"})
	a.MustRun("pause", "jobs", "--key", "paused")
	a.Batch("jobs", harness.BatchJobs(10, "m", harness.BatchJob{Key: "paused"})...)
	a.Batch("jobs", harness.BatchJobs(10, "m", harness.BatchJob{Key: "capped"})...)
	a.AwaitMetrics(address, harness.Metrics{runnable: 2, "fairlead_waiting_messages{priority=0,queue=jobs}": 20})
	held := a.App("jobs").Hold(2)
	a.MustRun("cancel", "jobs", "--seq", fmt.Sprint(held[0].Seq))
	a.AwaitMetrics(address, harness.Metrics{runnable: 0, "fairlead_oldest_runnable_age_seconds{queue=jobs}": 0, "fairlead_overdue_messages{queue=jobs}": 1})
}
