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

// An App is one keep-alive client of a capsule: it pulls, and settles in the body of its next pull.
type App struct {
	a       *Agent
	t       *testing.T
	Client  *http.Client
	capsule string
	Query   string           // further parameters of a pull, each with a leading &
	Settle  []api.Settlement // of the next body
	Failed  []api.SettleResult
	State   string // Fairlead-State of the last answer
}

func (a *Agent) App(capsule string) *App {
	return &App{a: a, t: a.T, Client: a.Client(), capsule: capsule}
}

// Pull asks for up to most messages and waits up to wait for the first. It returns none after a 204.
func (p *App) Pull(most int, wait time.Duration) []api.Delivery {
	p.t.Helper()
	all, err := p.TryPull(most, wait)
	if err != nil {
		p.t.Fatalf("pull: %v", err)
	}
	return all
}

// TryPull is pull for goroutines, and for agents that may be gone. What it was to settle is kept after an error.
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

// Ack notes messages as done, for the next pull's body.
func (p *App) Ack(all ...api.Delivery) {
	for _, d := range all {
		p.Settle = append(p.Settle, api.Settlement{Token: d.Token, Result: api.Ack})
	}
}

// Take pulls most at a time and acks everything, until n messages came, and returns them in order.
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

// Hold pulls until n messages are in the app's hands, and settles none of them: one pull may bring fewer than there are.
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

// Flush says what is left to be settled; every settlement must be ok.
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

// Settle settles at once.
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

// SettleOne settles one delivery and returns what became of it.
func (a *Agent) SettleOne(d api.Delivery, s api.Settlement) api.Status {
	a.T.Helper()
	s.Token = d.Token
	return a.Settle(s)[0].Status
}

// WantEmpty checks that nothing is left to deliver.
func (p *App) WantEmpty() {
	p.t.Helper()
	if got := p.Pull(64, 0); len(got) > 0 {
		p.t.Errorf("there is more to deliver: %q", Payloads(got))
	}
}
