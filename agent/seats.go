package agent

import (
	"strconv"
	"sync"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/broker/world"
	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/agent/internal/nats/recurring"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// seat is this agent's part in a queue.
type seat struct {
	*leader.Seat
	world    *world.World
	counting sync.WaitGroup     // counts of delayed messages that are under way
	ticks    recurring.UnderWay // of the schedules that were set through the API
	pages    recurring.Pager    // of those schedules

	advising sync.Mutex
	advice   queue.Advice // the leader's latest, for capsules that are made later
}

// leave ends the seat's member. If it leads, it hands over.
func (s *seat) leave() {
	s.Close()
	s.counting.Wait()
	s.world.Close()
}

// joinQueues takes part in all queues of the file.
func (a *Agent) joinQueues() error {
	a.book.Join(a.client.Boot())
	a.client.Room = func(name string, r leader.Room, done func(*leader.Answer)) {
		if !a.seat(name).Post(func(m *leader.Member) { m.Do(leader.Do{Room: &r}, done) }) {
			done(nil)
		}
	}
	a.client.Lead = a.askLeader
	a.client.Notify(func(up bool) {
		if up {
			loop.Signal(a.defs.reachable)
			for _, s := range a.roster.Load().Seats() { // each by itself
				s.Post((*leader.Member).Reconnected)
			}
		}
	})
	return a.grow(a.settings())
}

// newSeat starts this agent's member of a queue. The member calls back at once, so possibly before the roster contains it.
func (a *Agent) newSeat(q config.Queue) (*seat, error) {
	loop := loop.New()
	inForce := func() config.Queue {
		if def, ok := a.group.Definition(q.Name); ok {
			return def
		}
		return q // a reload makes the seat before it tells the group
	}
	w, err := a.client.NewWorld(q.Name, inForce, loop)
	if err != nil {
		loop.Close()
		return nil, err
	}
	s := &seat{world: w}
	s.Seat = leader.Sit(loop, leader.Options{
		Definition: q, Agent: a.settings().Agent.ID, Boot: a.client.Boot(), Watch: !a.settings().Coordination.Lead, World: w, Logger: a.log.Named("leader").With("queue", q.Name),
		Track:     a.client.Tracking(loop, w.Parse),
		NewLeader: func() { a.client.NewLeader(q.Name) },
		Holds:     map[string]string{starting: "this agent has not set the queue up yet"},
		Revoked:   func(list []queue.Holding) { a.book.Lose(q.Name, list) },
		Work:      func() { a.work(q.Name) },
		CountDelayed: func(done func([]uint64)) {
			s.counting.Go(func() {
				levels := a.countDelayed(q.Name)
				loop.Post(func() { done(levels) })
			})
		},
		Advised: func(advice queue.Advice) {
			s.advising.Lock()
			defer s.advising.Unlock()
			s.advice = advice
			for _, c := range a.readers(q.Name) {
				c.Advise(q.Name, advice)
			}
		},
		Assigned:      func(key string) string { return a.assignedPlan(q.Name, key).Plan },
		TicksUnderWay: s.ticks.Of,
		BackupHold:    a.backups.Active,
		Problem:       func(reason, message string) { a.problems.Report(q.Name, reason, message) },
		Balance:       &a.balance, ReadAhead: &a.readAhead,
		Finished: func(why string, at queue.Address) {
			a.counters.Finished.Add(1)
			switch level := strconv.Itoa(at.Level); why {
			case journal.Expired:
				a.counters.Expired.Add(q.Name, level)
			case journal.Evicted:
				a.counters.Evicted.Add(q.Name, level)
			}
		},
	})
	return s, nil
}

// newCapsule makes a capsule, which serves no queue yet.
func (a *Agent) newCapsule(cc config.Capsule, seatOf func(queue string) *seat) *capsule.Capsule {
	name, seats := cc.Name, map[string]capsule.Seat{}
	for _, q := range cc.Queues {
		seats[q] = seatOf(q)
	}
	c := capsule.New(capsule.Options{
		Name: name, Queues: cc.Queues, Concurrency: cc.Concurrency, PollInterval: a.settings().Agent.PollInterval, Seats: seats,
		Boot: a.client.Boot(), Counters: &a.counters, Warn: a.throttled.Warn,
		Unused: func(m *broker.Message) {
			engine{a}.Return(m, queue.Settlement{Result: queue.Unused, Reason: "no worker needed it any more"}, func(api.Status) {})
		},
		Logger:  a.log.Named("capsule").With("capsule", name),
		Demand:  func(on bool) { a.group.SetDemand(name, on) },
		Failing: func(on bool) { a.group.SetFailing(name, on) },
		Want:    func(queue string, want bool) { a.leases.Want(name, queue, want) },
		Idle: func(queue string) {
			if one := a.leases.Find(name, queue); one != nil {
				one.Idle()
			}
		},
		Taken: func(queue string, n int) {
			if a.counters.Takes.Add(queue, ""); n == 0 {
				a.counters.EmptyTakes.Add(queue, "")
			}
		},
	})
	configure(c, &cc)
	return c
}

// configure gives a capsule the settings that can change while it serves.
func configure(c *capsule.Capsule, cc *config.Capsule) {
	c.SetCapacity(cc.Concurrency, cc.FollowsSlots)
	c.SetTurns(cc.Order == config.OrderTurns)
}

// work tells the capsules that a queue's leader has called.
func (a *Agent) work(queue string) {
	a.counters.Wakeups.Add(queue, "")
	for _, c := range a.readers(queue) {
		c.Work(queue)
	}
}

// control gives the operators' pauses and weights to this agent's member of a queue.
func (a *Agent) control(name string) {
	if s := a.seat(name); s != nil {
		s.Post(func(m *leader.Member) { m.Control(a.controls.Queue(name)) })
	}
}

// replan tells this agent's member of a queue that a tenant's assigned plan has changed.
func (a *Agent) replan(name, key string) {
	if s := a.seat(name); s != nil {
		s.Post(func(m *leader.Member) { m.Replan(key) })
	}
}

// upgradeNotice returns a warning if a feature of a queue waits for older agents, its history cannot be written, or due jobs cannot enter it.
func (a *Agent) upgradeNotice(queue string) (notices []string) {
	s := a.seat(queue)
	if s == nil {
		return nil
	}
	p := s.Position()
	if p.Planless && a.controls.HasPlans(queue) {
		notices = append(notices, "queue "+queue+": its leader is an older agent, and ignores assigned plans until you upgrade that agent")
	}
	if p.Notice != "" {
		notices = append(notices, "queue "+queue+": "+p.Notice)
	}
	return notices
}
