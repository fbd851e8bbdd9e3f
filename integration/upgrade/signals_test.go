//go:build long

package upgrade

import (
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const signalsFile = "queues: [{name: q, steps: true, fair_share: {storage: true}, limits: {max_bytes: 16MiB}}]\n"

var signalsAndPausedKinds = storeCase{name: "signals", writers: releasesSince(harness.WithSignals), leave: leaveSignals, find: findSignals}

func TestSignalsAndPausedKindsSurviveAChangeOfRelease(t *testing.T) {
	signalsAndPausedKinds.changeRelease(t)
}

// post expects the answer of a call to contain want.
func post(a *harness.Agent, path, body, want string) {
	a.T.Helper()
	_, text, err := a.Call(a.HTTP, "POST", path, []byte(body))
	harness.Equal(a.T, path, err, nil)
	harness.WantText(a.T, string(text), want)
}

// leaveSignals leaves a job of a paused kind, and a job that has one signal and waits for another.
func leaveSignals(s *stage) {
	t, a := s.t, s.start(signalsFile)
	a.Submit("x")
	d := a.App("q").Hold(1)[0]
	post(a, "/v1/queues/q/signals/early?key=acme&id=x", "1", `"duplicate":false`)
	post(a, "/v1/messages/"+d.Token+"/signals/late/wait?timeout=1d", "", `"until"`)
	harness.Equal(t, "the pause", a.SettleOne(d, api.Settlement{Result: api.Snooze, Delay: "24h", Pause: api.PauseSignal}), api.StatusOK)
	harness.Eventually(t, "the kind is paused", harness.Timeout, func() bool {
		return a.AdminCall("POST", "/v1/queues/q/kinds/mail/pause", "", new(api.Paused)) == nil
	})
	a.Publish("q", "held back", api.HeaderKind, "mail")
	a.Stop()
}

func findSignals(s *stage) {
	t, a := s.t, s.start(signalsFile)
	awaitLeader(a, "q", s.id)
	a.App("q").WantEmpty()
	post(a, "/v1/queues/q/signals/late?key=acme&id=x", "2", `"duplicate":false`)
	d := a.App("q").Hold(1)[0]
	harness.Equal(t, "the attempt", d.Attempt, 1)
	post(a, "/v1/messages/"+d.Token+"/signals/early/wait?timeout=1d", "", `{"value":1}`)
	post(a, "/v1/messages/"+d.Token+"/signals/late/wait?timeout=1d", "", `{"value":2}`)
	harness.Equal(t, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	a.MustRun("resume", "q", "--kind", "mail")
	a.WantJobs("q", "held back")
}
