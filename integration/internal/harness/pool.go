package harness

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// A Pool is a group of agents that serve the queue "jobs", and that a test kills and restarts. Each agent keeps its
// index across restarts.
type Pool struct {
	t        *testing.T
	Settings []Settings
	mu       sync.Mutex
	Agents   []*Agent
}

// StartPool starts n agents with the same configuration.
func StartPool(t *testing.T, server *NATSServer, n int, yaml string) *Pool {
	t.Helper()
	return StartPoolOf(t, server, n, yaml, "")
}

// StartPoolOf is like StartPool, with another binary than the one under test.
func StartPoolOf(t *testing.T, server *NATSServer, n int, yaml, binary string) *Pool {
	t.Helper()
	p := &Pool{t: t}
	for i := range n {
		s := Settings{ID: fmt.Sprint("agent", i), NATS: server.URL, YAML: yaml, Dir: TempDir(t), Binary: binary}
		p.Settings, p.Agents = append(p.Settings, s), append(p.Agents, StartAgent(t, s))
	}
	return p
}

// At returns the current agent at index i, modulo the size of the pool.
func (p *Pool) At(i int) *Agent {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.Agents[i%len(p.Agents)]
}

// Leader waits until one of the agents leads the queue "jobs", and returns its index.
func (p *Pool) Leader() (place int) {
	p.t.Helper()
	Eventually(p.t, "one of the agents leads", Timeout, func() bool {
		name := p.At(0).Queue("jobs").Leader
		for i, s := range p.Settings {
			if s.ID == name {
				place = i
				return true
			}
		}
		return false
	})
	return place
}

// Restart starts the agent at index i again, after it has exited.
func (p *Pool) Restart(i int) {
	a := StartAgent(p.t, p.Settings[i])
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Agents[i] = a
}

// Kill kills the agent at index i with SIGKILL, and restarts it.
func (p *Pool) Kill(i int) {
	p.At(i).Kill()
	p.Restart(i)
}

// Work pulls jobs from the agent at index i and passes each to handle, until stop is closed. It survives restarts of
// that agent, and settles through any agent that answers.
func (p *Pool) Work(i int, stop <-chan struct{}, handle func(d *api.Delivery) api.Settlement) {
	for {
		select {
		case <-stop:
			return
		default:
		}
		got, err := p.At(i).App("main").TryPull(1, 200*time.Millisecond)
		if err != nil {
			time.Sleep(10 * time.Millisecond)
		}
		for k := range got {
			p.Settle(i, &got[k], handle(&got[k]))
		}
	}
}

// Settle settles d through the agent at index i. While agents are unreachable or unavailable, it tries the next one.
func (p *Pool) Settle(i int, d *api.Delivery, s api.Settlement) {
	path := fmt.Sprintf("/v1/messages/%s/%s", d.Token, s.Result)
	if s.Delay != "" {
		path += "?delay=" + s.Delay
	}
	for try := 0; ; try++ {
		a := p.At(i + try)
		answer, text, err := a.Call(a.HTTP, http.MethodPost, path, nil)
		switch {
		case p.t.Context().Err() != nil:
			return
		case err != nil || answer.StatusCode == http.StatusServiceUnavailable:
			time.Sleep(10 * time.Millisecond)
		case try > 0 && s.Result == api.Nack && strings.Contains(string(text), string(api.StatusExpired)):
			return // the first one was heard, though its answer was lost, and the message has gone on since
		case answer.StatusCode != http.StatusNoContent && !strings.Contains(string(text), string(api.StatusAlreadySettled)):
			p.t.Errorf("%s of %s was answered with %s %s", s.Result, d.Payload(), answer.Status, text)
			return
		default:
			return
		}
	}
}
