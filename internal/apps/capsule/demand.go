package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// notifyOwner reports changes of the capsule's state through the callbacks Failing, FailsJobs, Demand, Offers, Want and
// Idle. It schedules a callback only if its state has changed since the last report. The callbacks run later, without the
// lock.
func (c *Capsule) notifyOwner(now time.Time) {
	demand, failing := c.hasDemand(now), c.failing.suspended(now)
	if failing != c.reportedFailing { // before Demand, so that other agents learn of both at once
		c.reportedFailing = failing
		c.callbacks.Post(func() { c.o.Failing(failing) })
	}
	if fails := c.failsJobs(); fails != c.reportedFailsJobs && c.o.FailsJobs != nil {
		c.reportedFailsJobs = fails
		c.callbacks.Post(func() { c.o.FailsJobs(fails) })
	}
	if demand != c.reportedDemand {
		c.reportedDemand = demand
		c.callbacks.Post(func() { c.o.Demand(demand) })
	}
	c.reportOffers(now)
	for _, s := range c.sources {
		if want := s.defined && c.wantsLease(s, demand && !s.deprioritized, now); want != s.reportedWant {
			s.reportedWant = want
			c.callbacks.Post(func() { c.o.Want(s.name, want) })
		}
		idle := s.handOver && s.tenure != nil && s.load.Jobs() == 0 && c.activeSource != s
		if idle && !s.reportedIdle {
			c.callbacks.Post(func() { c.o.Idle(s.name) })
		}
		s.reportedIdle = idle
	}
}

// hasDemand reports whether an app is using the capsule: a pull is open or a job is in flight, or that was true within
// demandTimeout.
func (c *Capsule) hasDemand(now time.Time) bool {
	return len(c.pulls) > 0 || c.working || !c.lastActive.IsZero() && now.Sub(c.lastActive) <= demandTimeout
}

// noteJobEnd records the end of a job of a single active consumer. The next pull follows a moment later.
func (s *source) noteJobEnd(now time.Time) {
	running := s.def.SingleActiveConsumer && s.load.Jobs() > 0
	if s.wasRunning && !running {
		s.keepLeaseUntil = now.Add(activePatience)
	}
	s.wasRunning = running
}

// wantsLease reports whether the capsule wants the consumer lease of queue s, which is the exclusive right to consume
// that queue. It does while a job or a request for jobs is in flight for the queue. It also does while an app is
// present and able to serve the queue; the demand argument says whether an app is present. If the app is busy with
// other queues, the capsule leaves the lease to other consumers, but not in the gap between two of the queue's jobs. It
// also releases a lease whose fences it has used up.
func (c *Capsule) wantsLease(s *source, demand bool, now time.Time) bool {
	if !s.def.SingleActiveConsumer {
		return false
	}
	busy := c.working && len(c.pulls) == 0 && now.Sub(c.lastOpenPull) > yieldAfter
	// The app pulls constantly, but other queues use up all of its credit.
	flooded := !c.isRoundRobin() && !s.passedOverSince.IsZero() && now.Sub(s.passedOverSince) > yieldAfter && (c.working || now.Sub(c.lastWorking) <= yieldAfter)
	yields := (busy || flooded) && !now.Before(s.keepLeaseUntil)
	return s.wasRunning || c.activeSource == s || demand && !c.draining && !yields && !s.active.hasUsedUp(s.tenure)
}

// hasYieldedLease reports whether the capsule has stopped asking for the exclusive right to consume (the consumer
// lease) any of its queues. It ignores a lease that the capsule gave up because its app keeps crashing.
func (c *Capsule) hasYieldedLease() bool {
	return slices.ContainsFunc(c.sources, func(s *source) bool { return s.def.SingleActiveConsumer && !s.reportedWant && !s.deprioritized })
}

// Define applies a queue's current settings. The capsule serves a queue only after the first such call.
func (c *Capsule) Define(def config.Queue) {
	c.updateSource(def.Name, func(s *source, _ time.Time) { s.def, s.defined, s.skipUntil = def, true, time.Time{} })
}

// SetTenure tells the capsule that it now holds the consumer lease t, which is the exclusive right to consume the
// queue. A nil t means that the lease has ended. In both cases, any hand-over that SetHandOver started is cleared.
func (c *Capsule) SetTenure(queue string, t *broker.Tenure) {
	c.updateSource(queue, func(s *source, _ time.Time) {
		s.tenure, s.handOver, s.leaderless, s.skipUntil = t, false, false, time.Time{}
	})
}

// SetHandOver starts (true) or cancels (false) handing a queue over to another exclusive consumer. During the
// hand-over, the capsule fetches no more jobs from the queue. It calls Options.Idle once none of the queue's jobs is in
// flight.
func (c *Capsule) SetHandOver(queue string, on bool) {
	c.updateSource(queue, func(s *source, _ time.Time) { s.handOver = on })
}

// SetBackOff tells the capsule whether another live consumer with a higher consumer priority serves the queue. While
// one does, the capsule polls the queue only at every third poll interval.
func (c *Capsule) SetBackOff(queue string, on bool) {
	c.updateSource(queue, func(s *source, now time.Time) {
		if on && !s.standby {
			s.nextStandbyPoll = now.Add(standbyPollFactor * c.o.PollInterval)
		}
		s.standby = on
	})
}

// SetBehind tells the capsule whether to leave the exclusive right to consume a queue (its consumer lease) to other
// consumers. Set it when this capsule's app keeps crashing and the other consumers' apps are healthy.
func (c *Capsule) SetBehind(queue string, on bool) {
	c.updateSource(queue, func(s *source, _ time.Time) { s.deprioritized = on })
}

// Released is called when deliveries have ended and freed their slots. It records how they ended, to detect a crashing
// app, and fetches jobs for the free slots. It implements delivery.Owner.
func (c *Capsule) Released(name string, _ int, how queue.Result) {
	c.update(func(now time.Time) {
		c.failing.record(how, now)
		c.streak.healthyAt = time.Time{}
		for _, s := range c.sources {
			if s.name == name {
				s.trial.noteEnd(how)
				s.active.noteEnd(how, now)
				if how == queue.Ack {
					s.offeredUntil, s.failedInARow = time.Time{}, 0
				}
			}
		}
		if how == queue.Ack {
			c.endFailures()
		}
	})
}

// Drain makes the capsule stop fetching jobs. Open pulls return within a second, without new jobs.
func (c *Capsule) Drain() { c.update(func(time.Time) { c.draining = true }) }

// Stop shuts the capsule down, and waits for its pending callbacks. Open pulls return at once, without new jobs.
func (c *Capsule) Stop() {
	c.update(func(time.Time) {
		for len(c.pulls) > 0 {
			c.finishPull(c.pulls[0])
		}
		if !c.stopped {
			c.stopped = true
			c.timer.Stop()
		}
		for session := range c.capacity.sessions { // order does not matter: the entries are independent
			c.undeclare(session)
		}
	})
	c.callbacks.Close()
}

// UnusedSince returns when an app last used the capsule. ok is false while a pull is open, or a job is in flight or
// being fetched.
func (c *Capsule) UnusedSince() (since time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastActive, c.unusedLocked()
}

func (c *Capsule) unusedLocked() bool {
	return len(c.pulls) == 0 && c.activeSource == nil && c.inFlight() == 0
}

// StopUnused stops the capsule if it has no open pull, and no job in flight or being fetched. It reports whether the
// capsule was unused.
func (c *Capsule) StopUnused() bool {
	c.mu.Lock()
	unused := c.unusedLocked()
	if unused && !c.stopped {
		c.stopped = true
		c.timer.Stop()
	}
	c.mu.Unlock()
	if unused {
		c.Stop()
	}
	return unused
}

// Status returns a snapshot of the capsule's state.
func (c *Capsule) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	s := Status{
		Name: c.o.Name, Concurrency: c.concurrency, Pulls: len(c.pulls), Credit: c.currentOffer(c.emptying, now).credit, InFlight: c.reportedInFlight(), Delivered: c.delivered,
		Takes: c.takes, EmptyTakes: c.emptyTakes, Demand: c.hasDemand(now), Limited: c.limitedLocked(now), Failing: c.failsJobs() && c.hasDemand(now), Isolating: c.isolating(now), LastDelivery: c.lastDelivery}
	if _, _, known := c.workerSlots(now); known {
		s.Slots = c.capacity.declared
	}
	if c.failing.suspended(now) {
		s.SuspendedUntil = c.failing.until
	}
	for _, source := range c.sources {
		if c.isSlowed(source) {
			s.Slowed = append(s.Slowed, source.name)
		}
		if source.empty {
			s.Dry = append(s.Dry, source.name)
		}
	}
	return s
}
