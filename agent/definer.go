package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/streams"
	"github.com/fairlead/fairlead/agent/group"
	"github.com/fairlead/fairlead/agent/internal/core/adhoc"
	"github.com/fairlead/fairlead/agent/internal/nats/legacy"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/config"
)

// definer puts definitions into effect: bucket, group, then for each queue its stream and the capsules that read it. It
// tries again until NATS does what the definitions say. One goroutine, so that a newer definition never loses to an older.
type definer struct {
	a         *Agent
	takeover  *legacy.Takeover
	ready     chan struct{}       // closed when every queue was put into effect once
	changed   chan struct{}       // written when other definitions are in force, read by run
	reachable chan struct{}       // written when NATS is there (again), read by until
	effective map[string]string   // hash of the definition in effect and how many capsules have it, by queue
	bucket    config.Coordination // as the bucket was last set up
	events    config.Events       // likewise the event stream

	blindness sync.Mutex
	blind     bool // the members were told that the bucket cannot be watched
}

func (d *definer) run() {
	if !d.until("coordination bucket", d.join) {
		return
	}
	d.a.loops.Go(d.a.barWhileBlind)
	if !d.until("queues", d.define) {
		return
	}
	close(d.ready)
	d.a.loops.Go(d.a.auditStreams)
	look := time.NewTicker(5 * time.Second) // what is wrong with streams is so for long
	defer look.Stop()
	for {
		select {
		case <-d.changed:
			if !d.until("queues", d.define) {
				return
			}
		case <-look.C:
			d.lookAtStreams()
		case <-d.a.background.Done():
			return
		}
	}
}

// lookAtStreams looks whether the sources of queues can be read and how they are stored, and tries again to put limits per key in force
// that would have dropped messages.
func (d *definer) lookAtStreams() {
	ctx, cancel := context.WithTimeout(d.a.background, 10*time.Second)
	defer cancel()
	pending, _ := d.a.client.Streams.Pending()
	for _, def := range d.a.group.Definitions() {
		d.a.lookAtSources(ctx, def)
		if slices.Contains(pending, def.Name) {
			_ = d.a.client.Streams.Ensure(ctx, def) // the warning stays
		}
		d.a.storage.Review(ctx, def)
	}
}

// until tries a step until it succeeds, at growing intervals and as soon as NATS is back; false when the agent stops.
func (d *definer) until(what string, step func(context.Context) error) bool {
	const least, most = 250 * time.Millisecond, 5 * time.Second
	pause := least
	for try := 0; ; try++ {
		ctx, cancel := context.WithTimeout(d.a.background, 10*time.Second)
		err := step(ctx)
		cancel()
		if err == nil {
			if try > 0 {
				d.a.log.Info("the setup has succeeded", "what", what)
			}
			d.a.warn.Store(new(string))
			return true
		}
		if d.a.background.Err() != nil || d.a.fatal.Err() != nil {
			return false
		}
		d.a.warn.Store(new(what + ": " + err.Error()))
		if try < 3 || try%20 == 0 {
			d.a.log.Warn("cannot be set up yet; trying again", "what", what, "error", err)
		}
		select {
		case <-time.After(pause):
			pause = min(2*pause, most)
		case <-d.reachable:
			pause = least
		case <-d.a.background.Done():
			return false
		}
	}
}

// join makes or finds the bucket and joins the group. A bucket that cannot be used is no reason not to work: definitions
// are then this agent's own.
func (d *definer) join(ctx context.Context) error {
	a := d.a
	if err := d.ensureBucket(ctx); err != nil {
		return err
	}
	a.client.Bucket().Start()
	wait, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	err := a.group.Start(wait)
	if err == nil {
		select { // the watch can show this agent's heartbeat just before it reports that it has caught up
		case <-a.client.Bucket().Loaded():
		case <-wait.Done():
		}
	}
	if errors.Is(err, group.ErrUndecided) && a.client.Connected() {
		a.log.Warn("the definitions in force are not known; using this agent's own configuration until they are", "error", err)
		err = nil
	}
	if err == nil {
		a.controls.Known() // what comes is to be told
	}
	return err
}

// define puts definitions into effect that are not: first the stream, then the capsules. What fails stays to be done.
func (d *definer) define(ctx context.Context) error {
	defs := d.a.group.Definitions()
	due, hashes := d.notInEffect(defs)
	survey := d.a.client.Streams.Survey(ctx, due)
	defer survey.Close()
	if err := d.prepare(ctx, survey, defs); err != nil {
		return err
	}
	errs := []error{d.ensureEvents(ctx)} // queues that do not subscribe work without it
	var inspections errgroup.Group
	inspections.SetLimit(auditsAtOnce)
	ensure := func(def config.Queue) error { return survey.Ensure(ctx, def) }
	survey.Each(ctx, due, ensure, func(def config.Queue, err error) {
		delete(d.effective, def.Name)                            // a stream that could not be changed may have been
		if err == nil || errors.Is(err, streams.ErrNotChanged) { // a stream with old settings can be led too
			d.takeover.Guard(def.Name)
			d.a.seat(def.Name).Post(func(m *leader.Member) {
				if err == nil {
					m.Define(def)
				}
				m.Hold(starting, "")
			})
			inspections.Go(func() error {
				d.a.storage.Inspect(ctx, def.Name)
				return nil
			})
		}
		if err != nil {
			errs = append(errs, err)
			return
		}
		d.a.defineReaders(def)
		d.effective[def.Name] = hashes[def.Name]
	})
	_ = inspections.Wait() // lookAtStreams repeats an inspection that failed
	d.a.reviewBackOff()    // a queue may have got a lease, or have none any more
	return errors.Join(errs...)
}

// notInEffect returns the definitions that are not in effect, and by queue the value that d.effective gets once they are.
func (d *definer) notInEffect(defs []config.Queue) (due []config.Queue, hashes map[string]string) {
	hashes = map[string]string{}
	for _, def := range defs {
		written := 0
		for cc := range d.a.readers(def.Name) {
			if !adhoc.Is(cc.Name) { // an ad hoc one takes what is in effect when it is made
				written++
			}
		}
		hashes[def.Name] = fmt.Sprint(def.Hash(), " ", written) // those are only ever added
		if d.effective[def.Name] != hashes[def.Name] {
			due = append(due, def)
		}
	}
	return due, hashes
}

// defineReaders has the capsules of a queue follow a definition. None comes or goes meanwhile.
func (a *Agent) defineReaders(def config.Queue) {
	a.reloading.Lock()
	defer a.reloading.Unlock()
	for cc, c := range a.readers(def.Name) {
		a.leases.Define(def, *cc)
		c.Define(def)
	}
	a.applied.Store(def.Name, new(def))
}
