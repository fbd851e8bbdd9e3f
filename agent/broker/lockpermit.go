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
	// permitTTL is how long the leader's answer about locks is used. After half of that time, a publish has it renewed in the background.
	permitTTL = time.Second
	// permitRenewalTimeout is how long a publisher that has had a permit waits for the next answer. Then it goes on, so that a failover does not
	// stop it: no agent was too old when there last was a leader.
	permitRenewalTimeout = 500 * time.Millisecond
)

// lockPermit knows whether jobs with locks may be published to one queue. They may when every agent that can lead it understands locks.
type lockPermit struct {
	c     *Client
	queue string

	mu        sync.Mutex
	granted   bool          // by the latest answer
	checkedAt time.Time     // of the latest request that has ended
	err       error         // why the permit is not granted
	inFlight  chan struct{} // closed when the request under way ends; nil if there is none
}

// isValid reports whether a publish may go on without waiting. It does not block.
func (p *lockPermit) isValid() bool {
	if p.c.Lead == nil { // no agent is there to ask
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	age := time.Since(p.checkedAt)
	if p.granted && age >= permitTTL/2 {
		p.refreshLocked()
	}
	return p.granted && age < permitTTL
}

// await returns nil if a publish may go on. It blocks while the leader is asked.
func (p *lockPermit) await() error {
	if p.isValid() {
		return nil
	}
	p.mu.Lock()
	answered := p.refreshLocked()
	p.mu.Unlock()
	<-answered
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// refreshLocked starts a request unless one is under way. The channel is closed when that ends.
func (p *lockPermit) refreshLocked() <-chan struct{} {
	if p.inFlight == nil {
		p.inFlight = make(chan struct{})
		go p.refresh(p.granted)
	}
	return p.inFlight
}

func (p *lockPermit) refresh(granted bool) {
	timeout := leaderTimeout
	if granted {
		timeout = permitRenewalTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	why := "the queue has no leader that supports locks; try again in a moment"
	if answer, err := p.c.Lead(ctx, p.queue, leader.Do{Locks: true}.Optional()); err == nil {
		granted, why = answer.Locks, "an agent older than 0.5.0 could become the queue's leader, and would ignore the locks. Upgrade all agents first"
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.granted, p.checkedAt, p.err = granted, time.Now(), nil
	if !granted {
		p.err = &api.Error{Code: api.CodeBroker, Message: fmt.Sprintf("queue %s cannot take jobs with locks now: %s", p.queue, why)}
	}
	close(p.inFlight)
	p.inFlight = nil
}

// CheckLocks returns an error with the status 503 unless every agent that may lead a queue understands locks. A publish checks that by
// itself. CheckLocks is for jobs that reach the queue in another way.
func (c *Client) CheckLocks(queue string) error { return c.publisherOf(queue).locks.await() }
