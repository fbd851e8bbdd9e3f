package integration

import (
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// keyCount is what is in the hands of apps, by key.
type keyCount struct {
	mu   sync.Mutex
	now  map[string]int
	most map[string]int
	done []string // keys, in the order in which their messages were finished
}

func newKeyCount() *keyCount { return &keyCount{now: map[string]int{}, most: map[string]int{}} }

func (c *keyCount) add(key string, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now[key] += n
	c.most[key] = max(c.most[key], c.now[key])
	if n < 0 {
		c.done = append(c.done, key)
	}
}

func (c *keyCount) finished() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]string(nil), c.done...)
}

// work handles messages one at a time until stop is closed, each for a time that depends on its key.
func (c *keyCount) work(a *agent, stop <-chan struct{}, takes func(key string) time.Duration) {
	app := a.app("main")
	for {
		got, err := app.tryPull(1, 200*time.Millisecond)
		if err != nil {
			return
		}
		for _, d := range got {
			c.add(d.Key, 1)
			time.Sleep(takes(d.Key)) // the handler's work
			c.add(d.Key, -1)
			app.ack(d)
		}
		select {
		case <-stop:
			return
		default:
		}
	}
}

// pullKey takes up to most messages of a key, and acks those of others.
func (p *app) pullKey(key string, most int, wait time.Duration) (all []api.Delivery) {
	p.t.Helper()
	for end := time.Now().Add(wait); len(all) < most && time.Now().Before(end); {
		for _, d := range p.pull(1, min(100*time.Millisecond, time.Until(end))) {
			if d.Key == key {
				all = append(all, d)
			} else {
				p.ack(d)
			}
		}
	}
	return all
}

// The agent that holds both permits of a key is killed: others have them after the acknowledgement wait, and not before. Until then other
// keys go on.
func TestPermitsOfAKilledAgentComeBack(t *testing.T) {
	slow(t)
	t.Parallel()
	const ackWait = 6 * time.Second // the leader last heard of the permits up to a third of it before the kill
	server := startNATS(t)
	p := startPool(t, server, 2, "queues: [{name: jobs, fair_share: true, concurrency_per_key: 2, ack_wait: 6s}]\ncapsules: [{name: main, queues: [jobs], concurrency: 10}]\n")
	p.at(0).batch("jobs", notes(6, "m", note{Key: "k"})...)
	p.at(0).app("main").hold(2)
	p.at(0).kill()
	killed := time.Now()
	p.at(1).publish("jobs", "m", api.HeaderKey, "other")
	app := p.at(1).app("main")
	equal(t, "messages of another key meanwhile", len(app.pullKey("other", 1, patience)), 1)
	equal(t, "messages of the key right after the kill", len(app.pullKey("k", 1, ackWait/2-time.Since(killed))), 0)
	equal(t, "messages of the key after the wait", len(app.pullKey("k", 2, ackWait+5*time.Second)), 2)
	equal(t, "messages of the key beyond the cap", len(app.pullKey("k", 1, time.Second)), 0)
}
