package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// notifyOwner reports changes to the capsule's owner, who is called without the lock.
func (c *Capsule) notifyOwner(now time.Time) {
	demand, failing := c.hasDemand(now), c.failing.suspended(now)
	if failing != c.reportedFailing { // before the demand, so that others hear of both at once
		c.reportedFailing = failing
		c.callbacks.Post(func() { c.o.Failing(failing) })
	}
	if demand != c.reportedDemand {
		c.reportedDemand = demand
		c.callbacks.Post(func() { c.o.Demand(demand) })
	}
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

// hasDemand reports whether an app uses the capsule.
func (c *Capsule) hasDemand(now time.Time) bool {
	return len(c.pulls) > 0 || c.working || !c.lastActive.IsZero() && now.Sub(c.lastActive) <= demandTimeout
}

// wantsLease reports whether the capsule wants a queue's lease: while an app is there that can work on it, and as long as a message of the queue
// is out. One that is busy with other queues leaves it to others.
func (c *Capsule) wantsLease(s *source, demand bool, now time.Time) bool {
	if !s.def.SingleActiveConsumer {
		return false
	}
	busy := c.working && len(c.pulls) == 0 && now.Sub(c.lastOpenPull) > yieldAfter
	// A flooded app pulls all the time, but other queues use up its credit.
	flooded := !c.isRoundRobin() && !s.passedOverSince.IsZero() && now.Sub(s.passedOverSince) > yieldAfter && (c.working || now.Sub(c.lastWorking) <= yieldAfter)
	return s.load.Jobs() > 0 || c.activeSource == s || demand && !c.draining && !busy && !flooded
}

// hasYieldedLease reports whether the capsule has left a lease to others.
func (c *Capsule) hasYieldedLease() bool {
	return slices.ContainsFunc(c.sources, func(s *source) bool { return s.def.SingleActiveConsumer && !s.reportedWant && !s.deprioritized })
}

// Define puts a queue's definition into effect.
func (c *Capsule) Define(def config.Queue) {
	c.updateSource(def.Name, func(s *source, _ time.Time) { s.def, s.defined, s.skipUntil = def, true, time.Time{} })
}

// SetTenure begins the capsule's tenure of a queue with a single active consumer; nil ends it. A hand-over that was asked for is
// over with it.
func (c *Capsule) SetTenure(queue string, t *broker.Tenure) {
	c.updateSource(queue, func(s *source, _ time.Time) {
		s.tenure, s.handOver, s.leaderless, s.skipUntil = t, false, false, time.Time{}
	})
}

// SetHandOver asks to take nothing more of a queue and to say, by Options.Idle, when nothing of it is out; or takes that back.
func (c *Capsule) SetHandOver(queue string, on bool) {
	c.updateSource(queue, func(s *source, _ time.Time) { s.handOver = on })
}

// SetBackOff sets whether a live peer of higher consumer priority serves a queue. While one does, the queue is asked only every third
// poll interval.
func (c *Capsule) SetBackOff(queue string, on bool) {
	c.updateSource(queue, func(s *source, now time.Time) {
		if on && !s.standby {
			s.nextStandbyPoll = now.Add(standbyPollFactor * c.o.PollInterval)
		}
		s.standby = on
	})
}

// SetBehind sets whether a queue's lease is for others, because this capsule's app is failing and theirs are well.
func (c *Capsule) SetBehind(queue string, on bool) {
	c.updateSource(queue, func(s *source, _ time.Time) { s.deprioritized = on })
}

// Released notes how the app's work on some messages ended, and uses the slots that they have freed.
func (c *Capsule) Released(_ string, _ int, how queue.Result) {
	c.update(func(now time.Time) { c.failing.record(how, now) })
}

// Drain stops taking. Open pulls are answered with nothing within a second.
func (c *Capsule) Drain() { c.update(func(time.Time) { c.draining = true }) }

// Stop ends the capsule, and waits for that. Pulls are answered with nothing.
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

// UnusedSince returns when an app was there last. ok is false while a pull is open, or a job is out or on its way.
func (c *Capsule) UnusedSince() (since time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastActive, c.unusedLocked()
}

func (c *Capsule) unusedLocked() bool {
	return len(c.pulls) == 0 && c.activeSource == nil && c.inFlight() == 0
}

// StopUnused is Stop for a capsule that nobody uses at this moment. It reports whether that was so.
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

// Status reports the capsule as it is now.
func (c *Capsule) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	s := Status{CapsuleStatus: api.CapsuleStatus{
		Name: c.o.Name, Concurrency: c.concurrency, Pulls: len(c.pulls), Credit: c.currentOffer(c.emptying, now).credit, InFlight: c.inFlight(), Delivered: c.delivered,
		Takes: c.takes, EmptyTakes: c.emptyTakes, Demand: c.hasDemand(now), Limited: c.limitedLocked(now),
	}, Isolating: c.isolating(now)}
	if c.failing.suspended(now) {
		s.SuspendedUntil = c.failing.until
	}
	for _, source := range c.sources {
		if source.empty {
			s.Dry = append(s.Dry, source.name)
		}
	}
	return s
}
