package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/broker/streams"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/config"
)

const (
	// auditInterval is the time between two audits of a queue's streams.
	auditInterval = 10 * time.Second
	// auditsAtOnce bounds the queues that are audited together.
	auditsAtOnce = 16

	// blindInterval is the time between two looks at the bucket's watch.
	blindInterval = 250 * time.Millisecond
	// sightInterval is that time while it cannot: the queue may have no other agent to lead it.
	sightInterval = 25 * time.Millisecond
)

// Reasons for which an agent must not lead a queue.
const (
	starting        = "starting"         // it does not know the pauses and definitions yet
	bucketUnwatched = "bucket_unwatched" // it would not hear of them
	sharedPrefix    = "shared_prefix"    // another JetStream domain has the same subjects
)

// auditStreams checks for what operators have changed underneath, until the agent stops. Only a queue's leader looks, and an agent that
// found something the last time, so the cost does not grow with the fleet.
func (a *Agent) auditStreams() {
	tick := time.NewTicker(auditInterval)
	defer tick.Stop()
	var suspect sync.Map // queue name -> bool
	for bucketSuspect := false; ; {
		select {
		case <-tick.C:
		case <-a.background.Done():
			return
		}
		var audits sync.WaitGroup
		slots, audited := make(chan struct{}, auditsAtOnce), false
		for _, def := range a.group.Definitions() {
			_, defined := a.applied.Load(def.Name)
			if again, _ := suspect.Load(def.Name); !defined || again != true && !a.seat(def.Name).Position().Leads {
				continue
			}
			audited = true
			slots <- struct{}{}
			audits.Go(func() {
				suspect.Store(def.Name, a.auditQueue(def))
				<-slots
			})
		}
		audits.Wait()
		if audited || bucketSuspect {
			bucketSuspect = len(a.client.Streams.AuditBucket(a.background, a.bucketSettings())) > 0
		}
	}
}

// auditQueue reports whether something is wrong with a queue's streams.
func (a *Agent) auditQueue(def config.Queue) bool {
	shared := a.client.Streams.CheckDomain(a.background, def.Name)
	a.bar(def.Name, sharedPrefix, shared)
	changed := len(a.client.Streams.Audit(a.background, def)) > 0
	down, behind, _ := a.client.Streams.Replicas.Unhealthy(def.Name)
	changed = changed || down+behind > 0
	if changed {
		a.storage.Inspect(a.background, def.Name) // it may have lost replicas
	}
	return changed || shared != nil
}

// bar reports a queue's problem, and keeps this agent from leading the queue until it is called with nil.
func (a *Agent) bar(queue, reason string, err error) {
	why := ""
	if err != nil {
		why = err.Error()
	}
	a.problems.Report(queue, reason, why)
	a.seat(queue).Post(func(m *leader.Member) { m.Hold(reason, why) })
}

// barWhileBlind keeps this agent from leading whenever it cannot watch the bucket, until it stops.
func (a *Agent) barWhileBlind() {
	tick := time.NewTicker(blindInterval)
	defer tick.Stop()
	var barred time.Time
	for {
		select {
		case now := <-tick.C:
			switch {
			case now.Sub(barred) < blindInterval && a.client.Bucket().Blind() != nil: // no news that is worth waking every queue
			case a.defs.reviewBlindness():
				barred = now
				tick.Reset(sightInterval)
			default:
				tick.Reset(blindInterval)
			}
		case <-a.background.Done():
			return
		}
	}
}

// reviewBlindness bars the queues while the bucket cannot be watched, and reports whether that is so.
func (d *definer) reviewBlindness() (blind bool) {
	d.blindness.Lock()
	defer d.blindness.Unlock()
	err := d.a.client.Bucket().Blind()
	if err == nil && !d.blind {
		return false
	}
	d.blind = err != nil
	for name := range d.a.roster.Load().Seats() { // each by itself
		d.a.bar(name, bucketUnwatched, err)
	}
	return d.blind
}

// bucketSettings returns the coordination settings with the replicas of the definitions in force.
func (a *Agent) bucketSettings() config.Coordination {
	c := a.settings().Coordination
	for _, def := range a.group.Definitions() {
		c.Replicas = max(c.Replicas, def.Storage.Replicas)
	}
	return c
}

// ensureBucket makes the bucket, or updates it if its settings have changed. One that cannot be updated still serves.
func (d *definer) ensureBucket(ctx context.Context) error {
	want := d.a.bucketSettings()
	if d.a.o.NoSetup || want == d.bucket {
		return nil
	}
	err := d.a.client.Streams.EnsureBucket(ctx, want)
	if errors.Is(err, streams.ErrNotChanged) {
		d.a.log.Warn("the coordination bucket keeps its old settings", "error", err)
		return nil
	}
	if err == nil {
		d.bucket = want
	}
	return err
}

// prepare does what must precede the streams of new definitions. An agent whose prefix another domain uses does not start.
func (d *definer) prepare(ctx context.Context, survey *streams.Survey, defs []config.Queue) error {
	var added []config.Queue
	for _, def := range defs {
		if _, known := d.a.applied.Load(def.Name); !known {
			added = append(added, def)
		}
	}
	if err := survey.CheckDomains(ctx, added); err != nil {
		if !closed(d.ready) {
			d.a.die(fmt.Errorf("%w: %w", ErrBroker, err))
		}
		return err
	}
	d.a.client.Streams.Expect(defs)
	d.reviewBlindness()
	return d.ensureBucket(ctx)
}

// takeoverHost is the agent as a [legacy.Host].
type takeoverHost struct{ *Agent }

func (h takeoverHost) Definitions() []config.Queue         { return h.group.Definitions() }
func (h takeoverHost) Coordination() config.Coordination   { return h.settings().Coordination }
func (h takeoverHost) Connected() bool                     { return h.client.Connected() }
func (h takeoverHost) Bar(queue, reason string, err error) { h.bar(queue, reason, err) }

func (h takeoverHost) EnsureStreams(ctx context.Context, def config.Queue) error {
	err := h.client.Streams.Ensure(ctx, def)
	if errors.Is(err, streams.ErrNotChanged) {
		return nil // the audit warns of it
	}
	return err
}
