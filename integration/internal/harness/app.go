package harness

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// An App pulls jobs from one capsule over a keep-alive connection. It sends its settlements in the body of its next
// pull.
type App struct {
	a       *Agent
	t       *testing.T
	Client  *http.Client
	capsule string
	// Query holds more parameters for each pull, each with a leading &.
	Query string
	// Settle holds the settlements to send with the next pull.
	Settle []api.Settlement
	Failed []api.SettleResult
	// State is the Fairlead-State header of the last response.
	State string
}

// App returns a new app that pulls from the named capsule.
func (a *Agent) App(capsule string) *App {
	return &App{a: a, t: a.T, Client: a.Client(), capsule: capsule}
}

// Pull requests up to most jobs, and waits up to wait for the first one. It returns nil if none came, and fails the
// test on an error.
func (p *App) Pull(most int, wait time.Duration) []api.Delivery {
	p.t.Helper()
	all, err := p.TryPull(most, wait)
	if err != nil {
		p.t.Fatalf("pull: %v", err)
	}
	return all
}

// TryPull is like Pull but returns errors, so it suits other goroutines and agents that may be gone. After an error,
// the pending settlements are kept for the next pull.
func (p *App) TryPull(most int, wait time.Duration) ([]api.Delivery, error) {
	var body []byte
	if len(p.Settle) > 0 {
		body, _ = json.Marshal(p.Settle)
	}
	path := fmt.Sprintf("/v1/capsules/%s/pull?max=%d&wait=%s%s", p.capsule, most, Seconds(wait), p.Query)
	answer, text, err := p.a.Call(p.Client, http.MethodPost, path, body)
	if err != nil {
		return nil, err
	}
	if answer.StatusCode != http.StatusOK && answer.StatusCode != http.StatusNoContent {
		return nil, fmt.Errorf("%s %s", answer.Status, text)
	}
	p.Settle, p.State = nil, answer.Header.Get(api.HeaderState)
	var all []api.Delivery
	for lines := json.NewDecoder(bytes.NewReader(text)); lines.More(); {
		var line struct {
			api.Delivery
			api.SettleFailed
		}
		if err := lines.Decode(&line); err != nil {
			return nil, fmt.Errorf("%w in %q", err, text)
		}
		if line.SettleFailed.SettleFailed != nil {
			p.Failed = append(p.Failed, line.SettleFailed.SettleFailed...)
			continue
		}
		all = append(all, line.Delivery)
	}
	return all, nil
}

// Ack queues an acknowledgement of each delivery. The next pull or Flush sends them.
func (p *App) Ack(all ...api.Delivery) {
	for _, d := range all {
		p.Settle = append(p.Settle, api.Settlement{Token: d.Token, Result: api.Ack})
	}
}

// Take pulls and acknowledges n jobs, up to most in each pull, and returns them in delivery order.
func (p *App) Take(n, most int) []api.Delivery {
	p.t.Helper()
	var all []api.Delivery
	for len(all) < n {
		got := p.Pull(min(most, n-len(all)), Timeout)
		if len(got) == 0 {
			p.t.Fatalf("nothing came for %v after %d of %d messages", Timeout, len(all), n)
		}
		p.Ack(got...)
		all = append(all, got...)
	}
	p.Flush()
	return all
}

// Hold pulls until the app has n jobs, and returns them unsettled. It may need several pulls, because a pull can return
// fewer jobs than are waiting.
func (p *App) Hold(n int) []api.Delivery {
	p.t.Helper()
	var all []api.Delivery
	for len(all) < n {
		got := p.Pull(n-len(all), Timeout)
		if len(got) == 0 {
			p.t.Fatalf("nothing came for %v after %d of %d messages", Timeout, len(all), n)
		}
		all = append(all, got...)
	}
	return all
}

// Flush sends the pending settlements. It fails the test if one of them, or one sent with an earlier pull, did not
// succeed.
func (p *App) Flush() {
	p.t.Helper()
	for _, r := range p.a.Settle(p.Settle...) {
		if r.Status != api.StatusOK {
			p.t.Errorf("settlement of %s: %s", r.Token, r.Status)
		}
	}
	p.Settle = nil
	for _, f := range p.Failed {
		p.t.Errorf("settlement of %s failed: %s", f.Token, f.Status)
	}
}

// Settle sends settlements in a request of their own, and returns the result of each.
func (a *Agent) Settle(all ...api.Settlement) []api.SettleResult {
	a.T.Helper()
	if len(all) == 0 {
		return nil
	}
	body, err := json.Marshal(all)
	if err != nil {
		a.T.Fatal(err)
	}
	answer, text, err := a.Call(a.HTTP, http.MethodPost, "/v1/settle", body)
	if err != nil || answer.StatusCode != http.StatusOK {
		a.T.Fatalf("settle: %v %s %s", err, StatusText(answer), text)
	}
	var response api.SettleResponse
	if err := json.Unmarshal(text, &response); err != nil || len(response.Results) != len(all) {
		a.T.Fatalf("settle of %d: %v %s", len(all), err, text)
	}
	return response.Results
}

// SettleOne applies the settlement s to the delivery d, and returns the resulting status.
func (a *Agent) SettleOne(d api.Delivery, s api.Settlement) api.Status {
	a.T.Helper()
	s.Token = d.Token
	return a.Settle(s)[0].Status
}

// WantEmpty fails the test if a pull returns any job.
func (p *App) WantEmpty() {
	p.t.Helper()
	if got := p.Pull(64, 0); len(got) > 0 {
		p.t.Errorf("there is more to deliver: %q", Payloads(got))
	}
}
