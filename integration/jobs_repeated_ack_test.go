package integration

import (
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

func TestARepeatedAckWaitsForItsOutput(t *testing.T) {
	slow(t)
	for name, meanwhile := range map[string]func(*trackedQueue){"same leader": func(*trackedQueue) {}, "next leader": (*trackedQueue).crash} {
		runVirtually(t, name, func(t *testing.T) {
			q := startTracked(t, "history: 1h")
			config := q.historyStream().Config
			q.member.submit("report")
			held := q.member.app("q").hold(1)[0]
			ack := func(a *agent, output api.JSON) api.Status {
				return a.say(held, api.Settlement{Result: api.Ack, Output: output})
			}
			if err := q.jetStream().DeleteStream(t.Context(), config.Name); err != nil {
				t.Fatal(err)
			}
			equal(t, "the ack", ack(q.member, "17"), api.StatusUnavailable)
			equal(t, "its repetition", ack(q.member, "17"), api.StatusUnavailable)
			meanwhile(q)
			if _, err := q.jetStream().CreateOrUpdateStream(t.Context(), config); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the ack is confirmed", patience, func() bool { return ack(q.member, "17") == api.StatusAlreadySettled })
			equal(t, "the output", string(q.member.jobBySeq(held.Seq).Output), "17")
			eventually(t, "another output is answered", patience, func() bool { return ack(q.leader, "18") == api.StatusAlreadySettled })
			equal(t, "the output after that", string(q.member.jobBySeq(held.Seq).Output), "17")
		})
	}
}

func TestAReplacedLeaderStillWritesItsHistory(t *testing.T) {
	slow(t)
	t.Parallel()
	q := startTracked(t, "history: 1h")
	startAgent(t, settings{id: "next", nats: q.server.url, yaml: q.yaml})
	config := q.historyStream().Config
	if err := q.jetStream().DeleteStream(t.Context(), config.Name); err != nil {
		t.Fatal(err)
	}
	q.member.submit("report")
	held := q.member.runNext(api.Settlement{Result: api.Ack})
	q.leader.signal(syscall.SIGSTOP)
	eventually(t, "another agent leads", patience, func() bool {
		var status api.QueueStatus
		return q.member.operate("GET", "/v1/queues/q", "", &status) == nil && status.Leader == "next"
	})
	q.leader.signal(syscall.SIGCONT)
	eventually(t, "the first leader knows", patience, func() bool { return strings.Contains(q.leader.errs.String(), "does not lead the queue any more") })
	if _, err := q.jetStream().CreateOrUpdateStream(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the history has the job", patience, func() bool {
		done := q.member.listJobs("state=done")
		return len(done) == 1 && done[0].Seq == held.Seq && done[0].ID == "report"
	})
}

func TestTheHistoryOutlivesAnOutageAndItsLeader(t *testing.T) {
	slow(t)
	for name, x := range map[string]struct {
		killed   bool
		attempts int
	}{"a leader that stops writes what it has": {false, 2}, "one that is killed leaves the repeated ack": {true, 1}} {
		runVirtually(t, name, func(t *testing.T) {
			q := startTracked(t, "history: 1h, retry: {backoff: [1ms]}")
			config := q.historyStream().Config
			if err := q.jetStream().DeleteStream(t.Context(), config.Name); err != nil {
				t.Fatal(err)
			}
			q.member.submit("report")
			q.member.runNext(api.Settlement{Result: api.Nack})
			held, ack := q.member.app("q").hold(1)[0], api.Settlement{Result: api.Ack, Output: "17"}
			equal(t, "the ack", q.member.say(held, ack), api.StatusUnavailable)
			if x.killed {
				q.leader.kill()
			}
			if _, err := q.jetStream().CreateOrUpdateStream(t.Context(), config); err != nil {
				t.Fatal(err)
			}
			if !x.killed {
				q.leader.stop()
			}
			q.startLeader()
			eventually(t, "the ack is confirmed", patience, func() bool { return q.member.say(held, ack) == api.StatusAlreadySettled })
			equal(t, "the attempts", q.member.jobBySeq(held.Seq).Attempt, x.attempts)
		})
	}
}
