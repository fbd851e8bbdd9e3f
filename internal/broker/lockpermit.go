package broker

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/leader"
)

const (
	// permitTTL is how long the leader's permission to publish jobs with locks is cached. After half of that time, the
	// next publish renews it in the background.
	permitTTL = time.Second
	// permitRenewalTimeout is how long a publish waits for the renewal of a granted permit. It then proceeds without a
	// response, so that a failover does not stop publishing. The last leader had confirmed that no agent was too old.
	permitRenewalTimeout = 500 * time.Millisecond
)

// lockPermit caches whether jobs with locks may be published to one queue. The leader allows them only if every agent
// that could lead the queue supports locks.
type lockPermit struct {
	c     *Client
	queue string

	mu        sync.Mutex
	granted   bool          // the leader's latest response
	checkedAt time.Time     // when the latest request ended
	err       error         // why the permit is not granted
	inFlight  chan struct{} // closed when the request in flight ends; nil if there is none
}

// isValid reports whether the cached permit still allows publishing a job with a lock, so that the leader need not be
// asked first. If more than half of the permit's lifetime has passed, isValid starts a renewal in the background. It
// does not block.
func (p *lockPermit) isValid() bool {
	if p.c.Lead == nil { // the client is used without an agent, so there is no leader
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

// await checks that the queue accepts jobs with locks. It returns nil if the queue does, and otherwise an error to show
// to the publisher. Unless a valid permit is cached, await blocks while it asks the leader.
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

// refreshLocked starts a request for the permit, unless one is in flight. It returns a channel that is closed when the
// request ends. The caller must hold p.mu.
func (p *lockPermit) refreshLocked() <-chan struct{} {
	if p.inFlight == nil {
		p.inFlight = make(chan struct{})
		go p.refresh(p.granted)
	}
	return p.inFlight
}

// refresh asks the leader whether jobs with locks are allowed, and caches the response. The argument is the previous
// response, which stays in force if no leader responds.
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

// CheckLocks returns an error with the HTTP status 503 unless every agent that could lead the queue supports locks.
// Publish makes this check itself, so call CheckLocks only for jobs that reach the queue in another way. It may block
// while it asks the leader.
func (c *Client) CheckLocks(queue string) error { return c.publisherOf(queue).locks.await() }
