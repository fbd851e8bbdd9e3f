package harness

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"
)

// RestoreScene is a queue with waiting jobs, and backups of its two streams.
type RestoreScene struct {
	StreamOperator
	Settings       Settings
	Agent          *Agent
	Queue, Journal StreamCopy
}

const RestoredJobs = 500

func NewRestoreScene(t *testing.T) *RestoreScene {
	t.Helper()
	server := StartNATS(t)
	s := &RestoreScene{StreamOperator: StreamOperator{t, server.Connect()}}
	s.Settings = Settings{ID: "a", NATS: server.URL, YAML: "queues: [{name: q}]\ncapsules: [{name: c, queues: [q], concurrency: 100}]\n"}
	s.Start()
	s.Agent.Batch("q", Notes(RestoredJobs, "old", Note{})...)
	s.Queue, s.Journal = s.Backup("FL_Q_q"), s.Backup("FL_J_q")
	return s
}

func (s *RestoreScene) Start() { s.Agent = StartAgent(s.T, s.Settings) }

// Work finishes exactly n different jobs.
func (s *RestoreScene) Work(n int) {
	s.T.Helper()
	app, seen := s.Agent.App("c"), map[string]bool{}
	Eventually(s.T, fmt.Sprint(n, " jobs arrive"), Patience, func() bool {
		got, _ := app.TryPull(min(n-len(seen), 100), time.Second)
		for _, text := range Data(got) {
			seen[text] = true
		}
		app.Ack(got...)
		app.Flush()
		return len(seen) == n
	})
}

// After restarts the agent around an operator's requests, and has it finish one new job.
func (s *RestoreScene) After(requests ...string) {
	s.Agent.Stop()
	for _, r := range requests {
		s.Request("$JS.API.STREAM."+r, nil)
	}
	if slices.Equal(requests, []string{"DELETE.FL_Q_q"}) { // the journal knows of unfinished jobs, so no agent creates the stream
		s.Agent.Must("setup", "--config", s.Agent.Dir+"/fairlead.yaml", "--recreate", "q")
	}
	s.Start()
	s.Agent.Publish("q", "new")
	s.Work(1)
}

// AwaitCleaned waits until the finished jobs are removed. A purge that is under way during a restore can meet the restored ones.
func (s *RestoreScene) AwaitCleaned() {
	s.T.Helper()
	Eventually(s.T, "the finished jobs are removed", Patience, func() bool {
		var state struct{ Messages uint64 }
		return json.Unmarshal(s.Request("$JS.API.STREAM.INFO.FL_Q_q", nil)["state"], &state) == nil && state.Messages == 0
	})
}
