package harness

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"
)

// A RestoreFixture is an agent whose queue "q" has waiting jobs, together with backups of the queue's stream and of its
// journal.
type RestoreFixture struct {
	StreamOperator
	Settings       Settings
	Agent          *Agent
	Queue, Journal StreamCopy
}

// RestoredJobs is the number of jobs in the backup of a RestoreFixture.
const RestoredJobs = 500

// NewRestoreFixture starts a server and an agent, publishes RestoredJobs jobs, and takes both backups.
func NewRestoreFixture(t *testing.T) *RestoreFixture {
	t.Helper()
	server := StartNATS(t)
	s := &RestoreFixture{StreamOperator: StreamOperator{t, server.Connect()}}
	s.Settings = Settings{ID: "a", NATS: server.URL, YAML: "queues: [{name: q}]\ncapsules: [{name: c, queues: [q], concurrency: 100}]\n"}
	s.Start()
	s.Agent.Batch("q", BatchJobs(RestoredJobs, "old", BatchJob{})...)
	s.Queue, s.Journal = s.Backup("FL_Q_q"), s.Backup("FL_J_q")
	return s
}

// Start starts a new agent with the fixture's settings.
func (s *RestoreFixture) Start() { s.Agent = StartAgent(s.T, s.Settings) }

// Work acknowledges jobs until exactly n different ones have run.
func (s *RestoreFixture) Work(n int) {
	s.T.Helper()
	app, seen := s.Agent.App("c"), map[string]bool{}
	Eventually(s.T, fmt.Sprint(n, " jobs arrive"), Timeout, func() bool {
		got, _ := app.TryPull(min(n-len(seen), 100), time.Second)
		for _, text := range Payloads(got) {
			seen[text] = true
		}
		app.Ack(got...)
		app.Flush()
		return len(seen) == n
	})
}

// RestartAfter stops the agent, sends stream requests such as "DELETE.FL_Q_q" to JetStream, and starts the agent again.
// It then publishes and finishes one job.
func (s *RestoreFixture) RestartAfter(requests ...string) {
	s.Agent.Stop()
	for _, r := range requests {
		s.Request("$JS.API.STREAM."+r, nil)
	}
	if slices.Equal(requests, []string{"DELETE.FL_Q_q"}) { // the journal knows of unfinished jobs, so no agent creates the stream
		s.Agent.MustRun("setup", "--config", s.Agent.Dir+"/fairlead.yaml", "--recreate", "q")
	}
	s.Start()
	s.Agent.Publish("q", "new")
	s.Work(1)
}

// AwaitCleaned waits until the finished jobs have been removed from the stream. A purge that is still running during a
// restore could remove restored jobs.
func (s *RestoreFixture) AwaitCleaned() {
	s.T.Helper()
	Eventually(s.T, "the finished jobs are removed", Timeout, func() bool {
		var state struct{ Messages uint64 }
		return json.Unmarshal(s.Request("$JS.API.STREAM.INFO.FL_Q_q", nil)["state"], &state) == nil && state.Messages == 0
	})
}
