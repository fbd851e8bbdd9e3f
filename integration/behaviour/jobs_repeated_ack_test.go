//go:build long

package behaviour

import (
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestARepeatedAckWaitsForItsOutput(t *testing.T) {
	harness.Slow(t)
	for name, meanwhile := range map[string]func(*harness.TrackedQueue){"same leader": func(*harness.TrackedQueue) {}, "next leader": (*harness.TrackedQueue).Crash} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := harness.StartTracked(t, "history: 1h")
			config := historyStream(q).Config
			q.Member.Submit("report")
			held := q.Member.App("q").Hold(1)[0]
			ack := func(a *harness.Agent, output api.JSON) api.Status {
				return a.SettleOne(held, api.Settlement{Result: api.Ack, Output: output})
			}
			if err := q.JetStream().DeleteStream(t.Context(), config.Name); err != nil {
				t.Fatal(err)
			}
			harness.Equal(t, "the ack", ack(q.Member, "17"), api.StatusUnavailable)
			harness.Equal(t, "its repetition", ack(q.Member, "17"), api.StatusUnavailable)
			meanwhile(q)
			if _, err := q.JetStream().CreateOrUpdateStream(t.Context(), config); err != nil {
				t.Fatal(err)
			}
			harness.Eventually(t, "the ack is confirmed", harness.Timeout, func() bool { return ack(q.Member, "17") == api.StatusAlreadySettled })
			harness.Equal(t, "the output", string(q.Member.JobBySeq(held.Seq).Output), "17")
			harness.Eventually(t, "another output is answered", harness.Timeout, func() bool { return ack(q.Leader, "18") == api.StatusAlreadySettled })
			harness.Equal(t, "the output after that", string(q.Member.JobBySeq(held.Seq).Output), "17")
		})
	}
}

func TestAReplacedLeaderStillWritesItsHistory(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := harness.StartTracked(t, "history: 1h")
	harness.StartAgent(t, harness.Settings{ID: "next", NATS: q.Server.URL, YAML: q.YAML})
	config := historyStream(q).Config
	if err := q.JetStream().DeleteStream(t.Context(), config.Name); err != nil {
		t.Fatal(err)
	}
	q.Member.Submit("report")
	held := q.Member.RunNext(api.Settlement{Result: api.Ack})
	q.Leader.Signal(syscall.SIGSTOP)
	harness.Eventually(t, "another agent leads", harness.Timeout, func() bool {
		var status api.QueueStatus
		return q.Member.AdminCall("GET", "/v1/queues/q", "", &status) == nil && status.Leader == "next"
	})
	q.Leader.Signal(syscall.SIGCONT)
	harness.Eventually(t, "the first leader knows", harness.Timeout, func() bool { return strings.Contains(q.Leader.Stderr.String(), "does not lead the queue any more") })
	if _, err := q.JetStream().CreateOrUpdateStream(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, "the history has the job", harness.Timeout, func() bool {
		done := q.Member.ListJobs("state=done")
		return len(done) == 1 && done[0].Seq == held.Seq && done[0].ID == "report"
	})
}

func TestTheHistoryOutlivesAnOutageAndItsLeader(t *testing.T) {
	harness.Slow(t)
	for name, x := range map[string]struct {
		killed   bool
		attempts int
	}{"a leader that stops writes what it has": {false, 2}, "one that is killed leaves the repeated ack": {true, 1}} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := harness.StartTracked(t, "history: 1h, retry: {backoff: [1ms]}")
			config := historyStream(q).Config
			if err := q.JetStream().DeleteStream(t.Context(), config.Name); err != nil {
				t.Fatal(err)
			}
			q.Member.Submit("report")
			q.Member.RunNext(api.Settlement{Result: api.Nack})
			held, ack := q.Member.App("q").Hold(1)[0], api.Settlement{Result: api.Ack, Output: "17"}
			harness.Equal(t, "the ack", q.Member.SettleOne(held, ack), api.StatusUnavailable)
			if x.killed {
				q.Leader.Kill()
			}
			if _, err := q.JetStream().CreateOrUpdateStream(t.Context(), config); err != nil {
				t.Fatal(err)
			}
			if !x.killed {
				q.Leader.Stop()
			}
			q.StartLeader()
			harness.Eventually(t, "the ack is confirmed", harness.Timeout, func() bool { return q.Member.SettleOne(held, ack) == api.StatusAlreadySettled })
			harness.Equal(t, "the attempts", q.Member.JobBySeq(held.Seq).Attempt, x.attempts)
		})
	}
}
