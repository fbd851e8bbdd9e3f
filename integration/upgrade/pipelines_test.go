//go:build long

package upgrade

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAnOlderLeaderLetsNoStepRunForFreeAndLosesNoSignal(t *testing.T) {
	binary := harness.ReleasedAgent(t, harness.WithSteps)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	run := func(id, binary string) *harness.Agent {
		a := harness.StartAgent(t, harness.Settings{ID: id, NATS: server.URL, Binary: binary, YAML: "queues: [{name: q, steps: true}]\n"})
		harness.Eventually(t, "the queue has a leader", harness.Timeout, func() bool { return a.AdminCall("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
		return a
	}
	old := run("old", binary)
	a := run("new", "")
	post := func(path string) string {
		_, text, err := a.Call(a.HTTP, "POST", path, nil)
		harness.Equal(t, path, err, nil)
		return string(text)
	}
	if refusal := a.AdminCall("POST", "/v1/queues/q/kinds/mail/pause", "", new(api.Paused)); refusal == nil || len(a.Queue("q").Controls.PausedKinds) > 0 {
		t.Errorf("a kind is paused, although the leader ignores that: %v", refusal)
	}
	a.Submit("x")
	job := "/v1/messages/" + a.App("q").Hold(1)[0].Token
	var wait api.SignalWait
	if err := json.Unmarshal([]byte(post(job+"/signals/go/wait?timeout=1d")), &wait); err != nil || wait.Until.IsZero() || time.Until(wait.Until) > time.Minute {
		t.Errorf("the job should poll, because the leader cannot wake it: %+v, %v", wait, err)
	}
	harness.WantText(t, post("/v1/queues/q/signals/go?key=acme&id=x"), "broker_unavailable", "finish the upgrade")
	harness.WantText(t, post(job+"/steps/a/charge?cost=5"), "already_settled", "finish the upgrade")

	old.Stop()
	d := a.App("q").Hold(1)[0]
	job = "/v1/messages/" + d.Token
	harness.WantText(t, post("/v1/queues/q/signals/go?key=acme&id=x"), `"duplicate":false`)
	harness.Equal(t, "the attempt", d.Attempt, 1)
	harness.WantText(t, post(job+"/signals/go/wait?timeout=1d"), `{"value":true}`)
	harness.WantText(t, post(job+"/steps/a/charge?cost=5"), `{"charged":true}`)
	a.SettleOne(d, api.Settlement{Result: api.Snooze, Delay: "0s", Pause: api.PauseBudget})

	a.Stop()
	old = run("old", binary) // the journal has an open charge, and the stream of steps a signal
	again := old.App("q").Hold(1)[0]
	harness.Equal(t, "the job after a rollback", again.Seq, d.Seq)
	old.Step(again, "go", "1")
}

func TestSignalsAndPausedKindsSurviveAChangeOfRelease(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, commit := range harness.JournalReleases[slices.Index(harness.JournalReleases, harness.WithSignals):] {
		t.Run("upgrade from "+commit, func(t *testing.T) { handOverSignals(t, harness.ReleasedAgent(t, commit), harness.Fairlead) })
		t.Run("rollback to "+commit, func(t *testing.T) { handOverSignals(t, harness.Fairlead, harness.ReleasedAgent(t, commit)) })
	}
}

// handOverSignals leaves a job of a paused kind, and a job that has one signal and waits for another.
func handOverSignals(t *testing.T, writer, reader string) {
	const file = "queues: [{name: q, steps: true, fair_share: {storage: true}, limits: {max_bytes: 16MiB}}]\n"
	server := harness.StartNATS(t)
	a := harness.StartAgent(t, harness.Settings{ID: "writer", NATS: server.URL, Binary: writer, YAML: file})
	post := func(path, body, want string) {
		t.Helper()
		_, text, err := a.Call(a.HTTP, "POST", path, []byte(body))
		harness.Equal(t, path, err, nil)
		harness.WantText(t, string(text), want)
	}
	a.Submit("x")
	d := a.App("q").Hold(1)[0]
	post("/v1/queues/q/signals/early?key=acme&id=x", "1", `"duplicate":false`)
	post("/v1/messages/"+d.Token+"/signals/late/wait?timeout=1d", "", `"until"`)
	harness.Equal(t, "the pause", a.SettleOne(d, api.Settlement{Result: api.Snooze, Delay: "24h", Pause: api.PauseSignal}), api.StatusOK)
	harness.Eventually(t, "the kind is paused", harness.Timeout, func() bool {
		return a.AdminCall("POST", "/v1/queues/q/kinds/mail/pause", "", new(api.Paused)) == nil
	})
	a.Publish("q", "held back", api.HeaderKind, "mail")
	a.Stop()

	a = harness.StartAgent(t, harness.Settings{ID: "reader", NATS: server.URL, Binary: reader, YAML: file})
	harness.Eventually(t, "the queue has a leader", harness.Timeout, func() bool { return a.AdminCall("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
	a.App("q").WantEmpty()
	post("/v1/queues/q/signals/late?key=acme&id=x", "2", `"duplicate":false`)
	d = a.App("q").Hold(1)[0]
	harness.Equal(t, "the attempt", d.Attempt, 1)
	post("/v1/messages/"+d.Token+"/signals/early/wait?timeout=1d", "", `{"value":1}`)
	post("/v1/messages/"+d.Token+"/signals/late/wait?timeout=1d", "", `{"value":2}`)
	harness.Equal(t, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	a.MustRun("resume", "q", "--kind", "mail")
	a.WantJobs("q", "held back")
}
