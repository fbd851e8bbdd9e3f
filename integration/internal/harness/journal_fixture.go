package harness

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// JournalYAML configures the queue "q" and the capsule "c" that a JournalFixture expects.
const JournalYAML = "queues: [{name: q}]\ncapsules: [{name: c, queues: [q], concurrency: 1000}]\n"

// A JournalFixture is an agent and its server, with helpers that read and tamper with the journal of the queue "q".
type JournalFixture struct {
	StreamOperator
	Server   *NATSServer
	Settings Settings
	Agent    *Agent
}

// NewJournalFixture starts a server with natsConfig and an agent with yaml.
func NewJournalFixture(t *testing.T, natsConfig, yaml string) *JournalFixture {
	t.Helper()
	server := StartNATSWith(t, natsConfig)
	s := &JournalFixture{StreamOperator: StreamOperator{t, server.Connect()}, Server: server, Settings: Settings{ID: "a", NATS: server.URL, YAML: yaml}}
	s.Agent = StartAgent(t, s.Settings)
	return s
}

// BackOff publishes n jobs at the agent a, and fails each one with a delay of an hour. While they wait, later jobs stay
// in the stream even when finished.
func (s *JournalFixture) BackOff(a *Agent, n int, reason string) {
	s.T.Helper()
	a.Batch("q", BatchJobs(n, "failing", BatchJob{})...)
	app := a.App("c")
	for n > 0 {
		for _, d := range app.Hold(min(n, 500)) {
			app.Settle = append(app.Settle, api.Settlement{Token: d.Token, Result: api.Nack, Delay: "1h", Reason: reason})
			n--
		}
		app.Flush()
	}
}

// Finish publishes n jobs and acknowledges them.
func (s *JournalFixture) Finish(n int) {
	s.T.Helper()
	s.Agent.Batch("q", BatchJobs(n, "done", BatchJob{})...)
	s.Agent.App("c").Take(n, 100)
}

// record returns the first record that a request to MSG.GET finds, or nil.
func (s *JournalFixture) record(query string) (*journal.Record, uint64) {
	var answer struct {
		Message struct {
			Seq  uint64
			Data []byte
		}
	}
	m, err := s.Conn.Request("$JS.API.STREAM.MSG.GET.FL_J_q", []byte(query), Timeout)
	if err != nil || json.Unmarshal(m.Data, &answer) != nil {
		return nil, 0
	}
	r, _ := journal.Decode(answer.Message.Data)
	return r, answer.Message.Seq
}

// LastRecord returns the journal's last record, or nil if it cannot be read.
func (s *JournalFixture) LastRecord() *journal.Record {
	r, _ := s.record(`{"last_by_subj":"fl.j.q"}`)
	return r
}

// AwaitWhole waits until the journal contains the snapshot that its last record refers to.
func (s *JournalFixture) AwaitWhole() {
	s.T.Helper()
	Eventually(s.T, "the journal is whole", Timeout, func() bool {
		last := s.LastRecord()
		if last == nil || last.Part != nil {
			return last != nil && last.Part.Of == 1
		}
		base, _ := s.record(fmt.Sprintf(`{"seq":%d}`, last.From))
		return base != nil
	})
}

// FailOver kills the agent and starts a new one. It checks that the new leader delivers a new job first, and so repeats
// no finished job.
func (s *JournalFixture) FailOver() {
	s.T.Helper()
	s.Agent.Kill()
	s.Agent = StartAgent(s.T, s.Settings)
	s.Agent.Publish("q", "newest")
	Equal(s.T, "the first job of the next leader", Payloads(s.Agent.App("c").Take(1, 1))[0], "newest")
}

// LimitJournal sets max_bytes of the journal's stream.
func (s *JournalFixture) LimitJournal(bytes int) {
	s.T.Helper()
	var config map[string]json.RawMessage
	if err := json.Unmarshal(s.Request("$JS.API.STREAM.INFO.FL_J_q", nil)["config"], &config); err != nil {
		s.T.Fatal(err)
	}
	config["max_bytes"] = fmt.Append(nil, bytes)
	body, _ := json.Marshal(config)
	s.Request("$JS.API.STREAM.UPDATE.FL_J_q", body)
}
