package integration

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/journal"
)

const journalYAML = "queues: [{name: q}]\ncapsules: [{name: c, queues: [q], concurrency: 1000}]\n"

// journalScene is an agent whose journal an operator tampers with.
type journalScene struct {
	streamOperator
	server   *natsServer
	settings settings
	agent    *agent
}

func newJournalScene(t *testing.T, natsConfig, yaml string) *journalScene {
	t.Helper()
	server := startNATSWith(t, natsConfig)
	s := &journalScene{streamOperator: streamOperator{t, server.connect()}, server: server, settings: settings{id: "a", nats: server.url, yaml: yaml}}
	s.agent = startAgent(t, s.settings)
	return s
}

// backOff has n new jobs fail at an agent, and wait for an hour. Finished jobs behind them stay in the stream.
func (s *journalScene) backOff(a *agent, n int, reason string) {
	s.t.Helper()
	a.batch("q", notes(n, "failing", note{})...)
	app := a.app("c")
	for n > 0 {
		for _, d := range app.hold(min(n, 500)) {
			app.settle = append(app.settle, api.Settlement{Token: d.Token, Result: api.Nack, Delay: "1h", Reason: reason})
			n--
		}
		app.flush()
	}
}

func (s *journalScene) finish(n int) {
	s.t.Helper()
	s.agent.batch("q", notes(n, "done", note{})...)
	s.agent.app("c").take(n, 100)
}

// record returns the first record that a request to MSG.GET finds, or nil.
func (s *journalScene) record(query string) (*journal.Record, uint64) {
	var answer struct {
		Message struct {
			Seq  uint64
			Data []byte
		}
	}
	m, err := s.nc.Request("$JS.API.STREAM.MSG.GET.FL_J_q", []byte(query), patience)
	if err != nil || json.Unmarshal(m.Data, &answer) != nil {
		return nil, 0
	}
	r, _ := journal.Decode(answer.Message.Data)
	return r, answer.Message.Seq
}

func (s *journalScene) lastRecord() *journal.Record {
	r, _ := s.record(`{"last_by_subj":"fl.j.q"}`)
	return r
}

// awaitWhole waits until the journal has the snapshot that its last record names.
func (s *journalScene) awaitWhole() {
	s.t.Helper()
	eventually(s.t, "the journal is whole", patience, func() bool {
		last := s.lastRecord()
		if last == nil || last.Part != nil {
			return last != nil && last.Part.Of == 1
		}
		base, _ := s.record(fmt.Sprintf(`{"seq":%d}`, last.From))
		return base != nil
	})
}

// failOver kills the leader, and checks that its successor repeats nothing.
func (s *journalScene) failOver() {
	s.t.Helper()
	s.agent.kill()
	s.agent = startAgent(s.t, s.settings)
	s.agent.publish("q", "newest")
	equal(s.t, "the first job of the next leader", data(s.agent.app("c").take(1, 1))[0], "newest")
}

func (s *journalScene) limitJournal(bytes int) {
	s.t.Helper()
	var config map[string]json.RawMessage
	if err := json.Unmarshal(s.request("$JS.API.STREAM.INFO.FL_J_q", nil)["config"], &config); err != nil {
		s.t.Fatal(err)
	}
	config["max_bytes"] = fmt.Append(nil, bytes)
	body, _ := json.Marshal(config)
	s.request("$JS.API.STREAM.UPDATE.FL_J_q", body)
}

func awaitLeaderProblem(a *agent, reason string, want bool) {
	a.t.Helper()
	eventually(a.t, fmt.Sprint("status shows ", reason, ": ", want), patience, func() bool {
		var status api.AgentStatus
		a.get("/v1/status", &status)
		return slices.ContainsFunc(status.Problems, func(p api.Problem) bool { return p.Reason == reason }) == want
	})
}

func TestJournalPurgedUnderItsLeader(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		s := newJournalScene(t, "", journalYAML)
		s.backOff(s.agent, 1, "")
		for _, purge := range []string{`{}`, `{"keep":1}`} {
			for _, busy := range []bool{true, false} {
				s.finish(20)
				s.request("$JS.API.STREAM.PURGE.FL_J_q", []byte(purge))
				if busy {
					s.finish(20)
				}
				s.awaitWhole()
				s.failOver()
			}
		}
	})
}

func TestJournalPurgedWithoutALeader(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := newJournalScene(t, "", journalYAML)
		s.backOff(s.agent, 3, "")
		s.finish(1)
		s.agent.kill()
		s.request("$JS.API.STREAM.PURGE.FL_J_q", []byte(`{"keep":1}`))
		a := startAgent(t, s.settings)
		for _, text := range data(a.app("c").take(3, 3)) {
			equal(t, "a job whose backoff is forgotten", strings.HasPrefix(text, "failing"), true)
		}
	})
}

func TestJournalWithALimit(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		limit := often(1<<20, 200<<10)
		s := newJournalScene(t, "", journalYAML)
		s.backOff(s.agent, 1, "")
		s.limitJournal(limit)
		s.finish(limit / 20)
		s.awaitWhole()
		s.failOver()

		s.limitJournal(limit)
		s.backOff(s.agent, limit/100, strings.Repeat("x", 100))
		awaitLeaderProblem(s.agent, "journal_full", true)
		s.finish(10)
	})
}

func TestJournalThatCannotBeRead(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		s := newJournalScene(t, "", journalYAML)
		s.finish(1)
		s.server.publisher()("fl.j.q", "not a record")
		s.agent.publish("q", "waits")
		_, _ = s.agent.app("c").tryPull(1, time.Second) // its record is refused
		awaitLeaderProblem(s.agent, "cannot_lead", true)
		s.request("$JS.API.STREAM.PURGE.FL_J_q", nil)
		s.agent.app("c").take(1, 1)
		awaitLeaderProblem(s.agent, "cannot_lead", false)
	})
}

// Records, snapshots, settlements and answers all fit a small max_payload.
func TestJournalWithSmallPayloads(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		s := newJournalScene(t, fmt.Sprintf("max_payload: %dKB", often(256, 64)), journalYAML)
		s.finish(1)
		b := startAgent(t, settings{id: "b", nats: s.server.url, yaml: journalYAML})
		s.backOff(b, often(20_000, 1500), strings.Repeat(`"<`, 400))
		b.stop()
		s.request("$JS.API.STREAM.PURGE.FL_J_q", nil) // so that only a snapshot has them
		s.awaitWhole()
		s.failOver()
	})
}

func hasWarning(a *agent, text string) bool {
	var status api.AgentStatus
	a.get("/v1/status", &status)
	return strings.Contains(strings.Join(status.Warnings, "\n"), text)
}

// An older agent that joins turns the new operations off, and can then take over.
func TestFeaturesWaitForAnOlderAgent(t *testing.T) {
	slow(t)
	t.Parallel()
	binary := releasedAgent(t, journalV1)
	s := newJournalScene(t, "", journalYAML)
	older := settings{id: "old", nats: s.server.url, yaml: journalYAML, binary: binary}
	s.backOff(s.agent, 100, "")
	s.agent.publish("q", "throttled", "Fairlead-Key", "acme")
	s.agent.say(s.agent.app("c").hold(1)[0], api.Settlement{Result: api.Snooze, Delay: "1h", Scope: api.ScopeKey})
	equal(t, "a snoozed tenant requires the feature", s.lastRecord().Features.Required, true)

	s.agent.kill()
	old := startAgent(t, older)
	eventually(t, "the older agent refuses to lead", patience, func() bool { return strings.Contains(old.errs.String(), "upgrade this agent") })

	s.agent = startAgent(t, s.settings)
	eventually(t, "status names the feature", patience, func() bool { return hasWarning(s.agent, `"isolation" is off`) })
	old.kill()
	eventually(t, "the feature returns", patience, func() bool { return !hasWarning(s.agent, `"isolation" is off`) && s.lastRecord().Features.Required })

	old = startAgent(t, older)
	eventually(t, "the journal is readable for it", patience, func() bool {
		last := s.lastRecord()
		return len(last.Features.Names) == 0 && last.Part == nil
	})
	s.agent.stop()
	old.publish("q", "newest")
	equal(t, "the first job of the older leader", data(old.app("c").take(1, 1))[0], "newest")
}

func TestFeaturesAllowARollbackWithoutNewSettings(t *testing.T) {
	slow(t)
	t.Parallel()
	binary := releasedAgent(t, journalV1)
	s := newJournalScene(t, "", strings.Replace(journalYAML, "name: q", "name: q, limits: {rate: 1000/s}", 1))
	s.backOff(s.agent, 100, "")
	s.finish(100)
	s.settings.binary = binary
	s.failOver()
}

// The journal of an older agent does not name its stream.
func TestRestoreUnderAnOlderAgentsJournal(t *testing.T) {
	slow(t)
	t.Parallel()
	binary := releasedAgent(t, journalV1)
	s := newRestoreScene(t)
	s.settings.binary = binary
	s.after("DELETE.FL_Q_q", "DELETE.FL_J_q")
	s.agent.stop()
	s.restore(s.queue)
	s.settings.binary = ""
	s.start()
	s.work(restoredJobs)
}
