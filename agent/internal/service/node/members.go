package node

import (
	"strconv"
	"sync"

	"github.com/fairlead/fairlead/agent/broker/bucket"
	"github.com/fairlead/fairlead/agent/broker/world"
	"github.com/fairlead/fairlead/agent/internal/member/agentwide"
	"github.com/fairlead/fairlead/agent/internal/member/backuphold"
	"github.com/fairlead/fairlead/agent/internal/nats/recurring"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// Starting is the reason for which a new member must not lead: it does not know the queue's pauses and definition yet.
const Starting = "starting"

// sharedByMembers is the state that all members of one agent share.
type sharedByMembers struct {
	balance   agentwide.Balance
	readAhead agentwide.ReadAhead
	backups   backuphold.Holds
}

// MemberHandle is this agent's part in a queue.
type MemberHandle struct {
	*leader.Seat
	world         *world.World
	delayedCounts sync.WaitGroup     // counts of delayed messages that are under way
	Ticks         recurring.UnderWay // of the schedules that were set through the API
	Pages         recurring.Pager    // of those schedules

	adviceMu sync.Mutex
	advice   queue.Advice // the leader's latest, for capsules that are made later
}

// leave ends the seat's member. If it leads, it hands over.
func (s *MemberHandle) leave() {
	s.Close()
	s.delayedCounts.Wait()
	s.world.Close()
}

// connectClientToMembers lets the broker's client reach each queue's leader through this agent's members. It also tells the members, and
// calls reconnected, whenever NATS becomes reachable.
func (n *Node) connectClientToMembers(reconnected func()) {
	n.Client.Room = func(name string, r leader.Room, done func(*leader.Answer)) {
		if !n.Member(name).Post(func(m *leader.Member) { m.Do(leader.Do{Room: &r}, done) }) {
			done(nil)
		}
	}
	n.Client.Lead = n.AskLeader
	n.Client.Notify(func(up bool) {
		if up {
			reconnected()
			for _, member := range n.Roster().Members() { // order does not matter: the members are independent
				member.Post((*leader.Member).Reconnected)
			}
		}
	})
}

// newMember starts this agent's member of a queue. The member calls back at once, so possibly before the roster contains it.
func (n *Node) newMember(q config.Queue) (*MemberHandle, error) {
	loop := loop.New()
	inForce := func() config.Queue {
		if def, ok := n.Group.Definition(q.Name); ok {
			return def
		}
		return q // a reload makes the seat before it tells the group
	}
	w, err := n.Client.NewWorld(q.Name, inForce, loop)
	if err != nil {
		loop.Close()
		return nil, err
	}
	s := &MemberHandle{world: w}
	s.Seat = leader.Sit(loop, leader.Options{
		Definition: q, Agent: n.Settings().Agent.ID, Boot: n.Client.Boot(), Watch: !n.Settings().Coordination.Lead, World: w, Logger: n.Log.Named("leader").With("queue", q.Name),
		Track:     n.Client.Tracking(loop, w.Parse),
		NewLeader: func() { n.Client.NewLeader(q.Name) },
		Holds:     map[string]string{Starting: "this agent has not set the queue up yet"},
		Revoked:   func(list []queue.Holding) { n.Book.Lose(q.Name, list) },
		Work:      func() { n.wakeCapsules(q.Name) },
		CountDelayed: func(done func([]uint64)) {
			s.delayedCounts.Go(func() {
				levels := n.countDelayed(q.Name)
				loop.Post(func() { done(levels) })
			})
		},
		Advised: func(advice queue.Advice) {
			s.adviceMu.Lock()
			defer s.adviceMu.Unlock()
			s.advice = advice
			for _, c := range n.Readers(q.Name) {
				c.Advise(q.Name, advice)
			}
		},
		Assigned:      func(key string) string { return n.AssignedPlan(q.Name, key).Plan },
		TicksUnderWay: s.Ticks.Of,
		BackupHold:    n.shared.backups.Active,
		Problem:       func(reason, message string) { n.Problems.Report(q.Name, reason, message) },
		Balance:       &n.shared.balance, ReadAhead: &n.shared.readAhead,
		Finished: func(why string, at queue.Address) {
			n.Counters.Finished.Add(1)
			switch level := strconv.Itoa(at.Level); why {
			case journal.Expired:
				n.Counters.Expired.Add(q.Name, level)
			case journal.Evicted:
				n.Counters.Evicted.Add(q.Name, level)
			}
		},
	})
	return s, nil
}

// ForwardControls gives the operators' pauses and weights to this agent's member of a queue.
func (n *Node) ForwardControls(name string) {
	if s := n.Member(name); s != nil {
		s.Post(func(m *leader.Member) { m.Control(n.Controls.Queue(name)) })
	}
}

// forwardPlanChange tells this agent's member of a queue that a tenant's assigned plan has changed.
func (n *Node) forwardPlanChange(name, key string) {
	if s := n.Member(name); s != nil {
		s.Post(func(m *leader.Member) { m.Replan(key) })
	}
}

// BarFromLeading reports a queue's problem, and keeps this agent from leading the queue until it is called with nil.
func (n *Node) BarFromLeading(queue, reason string, err error) {
	why := ""
	if err != nil {
		why = err.Error()
	}
	n.Problems.Report(queue, reason, why)
	n.Member(queue).Post(func(m *leader.Member) { m.Hold(reason, why) })
}

// followBackupHolds has the queues that this agent leads keep their messages while a backup asks for that.
func (n *Node) followBackupHolds() {
	n.Client.Bucket().Subscribe(backuphold.Prefix, func(e bucket.Entry) { n.shared.backups.Note(e.Key, e.Deleted) })
	n.Client.Delays.BackupHold = n.shared.backups.Active
}
