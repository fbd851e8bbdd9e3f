package broker

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/leader"
)

const (
	// permitLife is how long the leader's answer about locks is used. After half of that time, a publish has it renewed in the background.
	permitLife = time.Second
	// permitPatience is how long a publisher that has had a permit waits for the next answer. Then it goes on, so that a failover does not
	// stop it: no agent was too old when there last was a leader.
	permitPatience = 500 * time.Millisecond
)

// lockPermit knows whether jobs with locks may be published to one queue. They may when every agent that can lead it understands locks.
type lockPermit struct {
	c     *Client
	queue string

	mu      sync.Mutex
	granted bool          // by the latest answer
	at      time.Time     // of the latest request that has ended
	err     error         // why the permit is not granted
	asking  chan struct{} // closed when the request under way ends; nil if there is none
}

// valid reports whether a publish may go on without waiting. It does not block.
func (p *lockPermit) valid() bool {
	if p.c.Lead == nil { // no agent is there to ask
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	age := time.Since(p.at)
	if p.granted && age >= permitLife/2 {
		p.askLocked()
	}
	return p.granted && age < permitLife
}

// await returns nil if a publish may go on. It blocks while the leader is asked.
func (p *lockPermit) await() error {
	if p.valid() {
		return nil
	}
	p.mu.Lock()
	answered := p.askLocked()
	p.mu.Unlock()
	<-answered
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// askLocked starts a request unless one is under way. The channel is closed when that ends.
func (p *lockPermit) askLocked() <-chan struct{} {
	if p.asking == nil {
		p.asking = make(chan struct{})
		go p.ask(p.granted)
	}
	return p.asking
}

func (p *lockPermit) ask(granted bool) {
	patience := leaderless
	if granted {
		patience = permitPatience
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	why := "the queue has no leader that supports locks; try again in a moment"
	if answer, err := p.c.Lead(ctx, p.queue, leader.Do{Locks: true}.Optional()); err == nil {
		granted, why = answer.Locks, "an agent older than 0.5.0 could become the queue's leader, and would ignore the locks. Upgrade all agents first"
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.granted, p.at, p.err = granted, time.Now(), nil
	if !granted {
		p.err = &api.Error{Code: api.CodeBroker, Message: fmt.Sprintf("queue %s cannot take jobs with locks now: %s", p.queue, why)}
	}
	close(p.asking)
	p.asking = nil
}

// CheckLocks returns an error with the status 503 unless every agent that may lead a queue understands locks. A publish checks that by
// itself. CheckLocks is for jobs that reach the queue in another way.
func (c *Client) CheckLocks(queue string) error { return c.inletOf(queue).locks.await() }
