package node

import (
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/leases"
)

// Candidate competes for a queue's consumer lease, which is the exclusive right to consume the queue. It acts for one
// capsule (a named list of queues that workers serve).
type Candidate struct {
	revoke   func() int
	queue    string
	capsule  *capsule.Capsule
	priority int // the capsule's consumer priority, which needs a restart to change
	log      hclog.Logger
	runner   *leases.Runner

	mu      sync.Mutex
	retired bool           // the candidate is detached from its capsule
	epoch   *broker.Tenure // the current or most recent lease epoch
}

// Status returns the state of the lease, as this candidate sees it.
func (c *Candidate) Status() leases.Status { return c.runner.Status() }

// Idle is called when the candidate's capsule has no running job from the queue. If the exclusive right to consume the
// queue is being handed over, the handover can then proceed.
func (c *Candidate) Idle() { c.runner.Tell((*leases.Machine).Idle) }

// Offer hands the lease to another candidate. The capsule has stopped taking the queue's jobs for that, and goes on if
// there is nobody to hand over to.
func (c *Candidate) Offer() {
	c.runner.Tell(func(m *leases.Machine, now time.Time) {
		if !m.Offer(now) {
			c.capsule.SetHandOver(c.queue, false)
		}
	})
}

// retire detaches the candidate from its capsule, so that the capsule no longer holds the queue's consumer lease. Apps
// can still report the results of the jobs that they are running.
func (c *Candidate) retire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retired = true
	c.capsule.SetTenure(c.queue, nil)
	if c.epoch != nil {
		c.epoch.Free()
	}
}

// handle updates the capsule when the lease is acquired or lost, or when a handover starts or is cancelled.
func (c *Candidate) handle(a leases.Action) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.retired {
		if a.Kind == leases.End && a.Reason != leases.Released { // a released lease leaves no deliveries to revoke
			c.revokeDeliveries(a)
		}
		return
	}
	switch a.Kind {
	case leases.Begin:
		c.log.Info("this capsule is the queue's single active consumer now", "fence", a.Fence)
		c.epoch = broker.NewTenure(a.Fence, c.runner.Held)
		c.capsule.SetTenure(c.queue, c.epoch)
	case leases.End:
		c.capsule.SetTenure(c.queue, nil)
		c.revokeDeliveries(a)
	case leases.HandOver:
		if a.Reason == leases.Offered {
			c.log.Info("offering the queue to other capsules, because its last attempts have failed here")
		} else {
			c.log.Info("handing over to a candidate with a higher consumer priority, as soon as no job is running")
		}
		c.capsule.SetHandOver(c.queue, true)
	case leases.Keep:
		c.log.Info("the handover is cancelled: the candidate that was to take over has gone")
		c.capsule.SetHandOver(c.queue, false)
	}
}

// revokeDeliveries revokes the deliveries that were made under a lease that has ended, and logs why it ended.
func (c *Candidate) revokeDeliveries(a leases.Action) {
	revoked := c.revoke()
	switch a.Reason {
	case leases.Released, leases.HandedOver, leases.Offered:
		c.log.Info("this capsule is not the queue's single active consumer any more", "fence", a.Fence, "reason", a.Reason)
	default:
		c.log.Warn("the queue's lease is lost: no more jobs are delivered, and running jobs cannot be settled", "fence", a.Fence, "reason", a.Reason, "revoked", revoked)
	}
}
