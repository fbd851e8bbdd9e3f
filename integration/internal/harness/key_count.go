package harness

import (
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// KeyCount is what is in the hands of apps, by key.
type KeyCount struct {
	mu   sync.Mutex
	now  map[string]int
	Most map[string]int
	done []string // keys, in the order in which their messages were finished
}

func NewKeyCount() *KeyCount { return &KeyCount{now: map[string]int{}, Most: map[string]int{}} }

func (c *KeyCount) Add(key string, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now[key] += n
	c.Most[key] = max(c.Most[key], c.now[key])
	if n < 0 {
		c.done = append(c.done, key)
	}
}

func (c *KeyCount) Finished() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]string(nil), c.done...)
}

// Work handles messages one at a time until stop is closed, each for a time that depends on its key.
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

// PullKey takes up to most messages of a key, and acks those of others.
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
