package harness

import (
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// A KeyCount counts the jobs that apps are running for each tenant. Most holds the highest count that each tenant has
// reached.
type KeyCount struct {
	mu   sync.Mutex
	now  map[string]int
	Most map[string]int
	// done lists the tenant of each finished job, in the order of finishing.
	done []string
}

// NewKeyCount returns an empty KeyCount.
func NewKeyCount() *KeyCount { return &KeyCount{now: map[string]int{}, Most: map[string]int{}} }

// Add adds n to the number of running jobs of the tenant key. A negative n also records a finished job.
func (c *KeyCount) Add(key string, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now[key] += n
	c.Most[key] = max(c.Most[key], c.now[key])
	if n < 0 {
		c.done = append(c.done, key)
	}
}

// Finished returns the tenant of each finished job, in the order of finishing.
func (c *KeyCount) Finished() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]string(nil), c.done...)
}

// Work handles and counts jobs of the capsule "main", one at a time, until stop is closed or a pull fails. The function
// takes returns how long a tenant's job runs.
func (c *KeyCount) Work(a *Agent, stop <-chan struct{}, takes func(key string) time.Duration) {
	app := a.App("main")
	for {
		got, err := app.TryPull(1, 200*time.Millisecond)
		if err != nil {
			return
		}
		for _, d := range got {
			c.Add(d.Key, 1)
			time.Sleep(takes(d.Key)) // the handler's work
			c.Add(d.Key, -1)
			app.Ack(d)
		}
		select {
		case <-stop:
			return
		default:
		}
	}
}

// PullKey pulls until it has most jobs of the tenant key, or wait has passed, and returns them unsettled. It
// acknowledges the jobs of other tenants.
func (p *App) PullKey(key string, most int, wait time.Duration) (all []api.Delivery) {
	p.t.Helper()
	for end := time.Now().Add(wait); len(all) < most && time.Now().Before(end); {
		for _, d := range p.Pull(1, min(100*time.Millisecond, time.Until(end))) {
			if d.Key == key {
				all = append(all, d)
			} else {
				p.Ack(d)
			}
		}
	}
	return all
}
