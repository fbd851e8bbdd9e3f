package provision

import (
	"sync"
	"time"

	"github.com/fairlead/fairlead/config"
)

const (
	// auditInterval is the time between two audits of a queue's streams.
	auditInterval = 10 * time.Second
	// auditConcurrency is the maximum number of queues that are audited or inspected in parallel.
	auditConcurrency = 16

	// watchCheckInterval is how often the reconciler checks that the watch on the coordination bucket works.
	watchCheckInterval = 250 * time.Millisecond
	// watchRecheckInterval replaces watchCheckInterval while the watch is down. It is short because a queue may have no
	// other agent that can lead it.
	watchRecheckInterval = 25 * time.Millisecond
)

// Reasons for which an agent must not lead a queue, besides [node.Starting].
const (
	bucketUnwatched = "bucket_unwatched" // the agent would miss new pauses and definitions
	sharedPrefix    = "shared_prefix"    // another JetStream domain has the same subjects
)

// auditStreams periodically checks whether the streams or the bucket were changed outside Fairlead. It blocks until the
// agent stops. An agent audits only the queues that it leads or whose last audit found a problem, so the cost does not
// grow with the number of agents.
func (r *Reconciler) auditStreams() {
	tick := time.NewTicker(auditInterval)
	defer tick.Stop()
	var suspect sync.Map // queue name -> whether its last audit found a problem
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

// auditQueue checks the settings and replicas of a queue's streams, and returns true if it finds a problem. It also
// keeps this agent from leading the queue while another JetStream domain uses the same subjects.
func (r *Reconciler) auditQueue(def config.Queue) bool {
	shared := r.node.Client.Streams.CheckDomain(r.node.Life, def.Name)
	r.node.BarFromLeading(def.Name, sharedPrefix, shared)
	changed := len(r.node.Client.Streams.Audit(r.node.Life, def)) > 0
	down, behind, _ := r.node.Client.Streams.Replicas.Unhealthy(def.Name)
	changed = changed || down+behind > 0
	if changed {
		r.Storage.Inspect(r.node.Life, def.Name) // the stream may have lost replicas
	}
	return changed || shared != nil
}

// monitorBucketWatch prevents this agent from leading any queue while its watch on the coordination bucket is down. It
// blocks until the agent stops.
func (r *Reconciler) monitorBucketWatch() {
	tick := time.NewTicker(watchCheckInterval)
	defer tick.Stop()
	var barred time.Time
	for {
		select {
		case now := <-tick.C:
			switch {
			// The watch is still down, and the members were told recently. Do not wake every queue again.
			case now.Sub(barred) < watchCheckInterval && r.node.Client.Bucket().Blind() != nil:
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

// checkBucketWatch reports whether the watch on the coordination bucket is down. If it is, this agent is barred from
// leading its queues. Once the watch has recovered, the bar is lifted.
func (r *Reconciler) checkBucketWatch() (down bool) {
	r.watchMu.Lock()
	defer r.watchMu.Unlock()
	err := r.node.Client.Bucket().Blind()
	if err == nil && !r.watchDown {
		return false
	}
	r.watchDown = err != nil
	for name := range r.node.Roster().Members() { // order does not matter: the queues are independent
		r.node.BarFromLeading(name, bucketUnwatched, err)
	}
	return r.watchDown
}
