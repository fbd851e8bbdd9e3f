package candidacy

import (
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/leases"
)

// Candidate is one capsule's candidate for one queue's lease.
type Candidate struct {
	revoke   func() int
	queue    string
	capsule  *capsule.Capsule
	priority int // the capsule's consumer priority, which needs a restart to change
	log      hclog.Logger
	runner   *leases.Runner

	mu      sync.Mutex
	retired bool           // the lease no longer concerns the capsule
	epoch   *broker.Tenure // the present one, or the last
}

// Status returns the state of the lease, as this candidate sees it.
func (c *Candidate) Status() leases.Status { return c.runner.Status() }

// Idle reports that the capsule has no running job of the queue, so a handover can go ahead.
func (c *Candidate) Idle() { c.runner.Tell((*leases.Machine).Idle) }

// retire detaches the candidate from its capsule. Apps can still settle the jobs that they are running.
func (c *Candidate) retire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retired = true
	c.capsule.SetTenure(c.queue, nil)
	if c.epoch != nil {
		c.epoch.Free()
	}
}

// handle applies an action of the lease's runner to the capsule.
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
		c.log.Info("handing over to a candidate with a higher consumer priority, as soon as no job is running")
		c.capsule.SetHandOver(c.queue, true)
	case leases.Keep:
		c.log.Info("the handover is cancelled: the candidate with a higher consumer priority has gone")
		c.capsule.SetHandOver(c.queue, false)
	}
}

// revokeDeliveries revokes the deliveries of a tenure that has ended.
func (c *Candidate) revokeDeliveries(a leases.Action) {
	revoked := c.revoke()
	switch a.Reason {
	case leases.Released, leases.HandedOver:
		c.log.Info("this capsule is not the queue's single active consumer any more", "fence", a.Fence, "reason", a.Reason)
	default:
		c.log.Warn("the queue's lease is lost: no more jobs are delivered, and running jobs cannot be settled", "fence", a.Fence, "reason", a.Reason, "revoked", revoked)
	}
}
