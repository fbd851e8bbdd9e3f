package provision

import (
	"sync"
	"time"

	"github.com/fairlead/fairlead/config"
)

const (
	// auditInterval is the time between two audits of a queue's streams.
	auditInterval = 10 * time.Second
	// auditConcurrency bounds the queues that are audited together.
	auditConcurrency = 16

	// watchCheckInterval is the time between two looks at the bucket's watch.
	watchCheckInterval = 250 * time.Millisecond
	// watchRecheckInterval is that time while it cannot: the queue may have no other agent to lead it.
	watchRecheckInterval = 25 * time.Millisecond
)

// Reasons for which an agent must not lead a queue, besides [node.Starting].
const (
	bucketUnwatched = "bucket_unwatched" // it would not hear of them
	sharedPrefix    = "shared_prefix"    // another JetStream domain has the same subjects
)

// auditStreams checks for what operators have changed underneath, until the agent stops. Only a queue's leader looks, and an agent that
// found something the last time, so the cost does not grow with the fleet.
func (r *Reconciler) auditStreams() {
	tick := time.NewTicker(auditInterval)
	defer tick.Stop()
	var suspect sync.Map // queue name -> bool
	for bucketSuspect := false; ; {
		select {
		case <-tick.C:
		case <-r.node.Life.Done():
			return
		}
		var audits sync.WaitGroup
		slots, audited := make(chan struct{}, auditConcurrency), false
		for _, def := range r.node.Group.Definitions() {
			_, defined := r.node.Applied(def.Name)
			if again, _ := suspect.Load(def.Name); !defined || again != true && !r.node.Member(def.Name).Position().Leads {
				continue
			}
			audited = true
			slots <- struct{}{}
			audits.Go(func() {
				suspect.Store(def.Name, r.auditQueue(def))
				<-slots
			})
		}
		audits.Wait()
		if audited || bucketSuspect {
			bucketSuspect = len(r.node.Client.Streams.AuditBucket(r.node.Life, r.bucketSettings())) > 0
		}
	}
}

// auditQueue reports whether something is wrong with a queue's streams.
func (r *Reconciler) auditQueue(def config.Queue) bool {
	shared := r.node.Client.Streams.CheckDomain(r.node.Life, def.Name)
	r.node.BarFromLeading(def.Name, sharedPrefix, shared)
	changed := len(r.node.Client.Streams.Audit(r.node.Life, def)) > 0
	down, behind, _ := r.node.Client.Streams.Replicas.Unhealthy(def.Name)
	changed = changed || down+behind > 0
	if changed {
		r.Storage.Inspect(r.node.Life, def.Name) // it may have lost replicas
	}
	return changed || shared != nil
}

// monitorBucketWatch keeps this agent from leading whenever it cannot watch the bucket, until it stops.
func (r *Reconciler) monitorBucketWatch() {
	tick := time.NewTicker(watchCheckInterval)
	defer tick.Stop()
	var barred time.Time
	for {
		select {
		case now := <-tick.C:
			switch {
			case now.Sub(barred) < watchCheckInterval && r.node.Client.Bucket().Blind() != nil: // no news that is worth waking every queue
			case r.checkBucketWatch():
				barred = now
				tick.Reset(watchRecheckInterval)
			default:
				tick.Reset(watchCheckInterval)
			}
		case <-r.node.Life.Done():
			return
		}
	}
}

// checkBucketWatch bars the queues while the bucket cannot be watched, and reports whether that is so.
func (r *Reconciler) checkBucketWatch() (down bool) {
	r.watchMu.Lock()
	defer r.watchMu.Unlock()
	err := r.node.Client.Bucket().Blind()
	if err == nil && !r.watchDown {
		return false
	}
	r.watchDown = err != nil
	for name := range r.node.Roster().Members() { // each by itself
		r.node.BarFromLeading(name, bucketUnwatched, err)
	}
	return r.watchDown
}
