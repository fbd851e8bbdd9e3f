package capsule

import (
	"cmp"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
)

// toMessages converts the jobs in a leader's reply into messages for apps. tenure is the queue's consumer lease, or nil.
// The caller must not hold the capsule's lock.
func (c *Capsule) toMessages(s *source, r *leader.TakeResult, tenure *broker.Tenure) []*broker.Message {
	messages := make([]*broker.Message, len(r.Taken))
	if len(messages) == 0 {
		return messages
	}
	c.mu.Lock()
	def := s.def
	c.mu.Unlock()
	for i := range messages {
		if c.o.Message != nil {
			messages[i] = c.o.Message(s.name, r, i, tenure)
		} else {
			messages[i] = c.toMessage(&def, r, i, tenure)
		}
		messages[i].Job = &r.Jobs[i]
	}
	return messages
}

// toMessage converts the i-th job in a leader's reply into a message for an app. The attempt limit and the time limit
// come from this agent's copy of the queue's settings.
func (c *Capsule) toMessage(def *config.Queue, r *leader.TakeResult, i int, tenure *broker.Tenure) *broker.Message {
	job := &r.Taken[i]
	m := broker.NewMessage(def.Name, job)
	m.Boot, m.Take, m.Asked, m.Tenure = c.o.Boot, r.No, r.Asked, tenure
	m.MaxAttempts, m.TimeLimit = queue.AttemptLimit(def.Retry.MaxAttempts, job.Excused), cmp.Or(m.Timeout, def.Timeout)
	m.GiveWayAfter = def.GiveWayAfter()
	m.UnknownKindGrace = def.UnknownKindGrace
	if m.MaxAttempts > 0 { // the setting may have fallen
		m.MaxAttempts = max(m.MaxAttempts, m.Attempt)
	}
	if m.Unusable {
		c.o.Counters.PoisonWeights.Add(1)
	}
	if m.BadCost != nil {
		c.reportUnusable(m, "cost", m.BadCost)
	}
	if m.BadTimeout != nil {
		c.reportUnusable(m, "timeout", m.BadTimeout)
	}
	if queue.AddressOf(def, job.Line).Odd { // the leader logs it
		c.o.Counters.Unusable.Add(queue.OddPart(def, job.Line), "")
	}
	return m
}

// reportUnusable counts and logs an invalid header on a job that was published directly to NATS. The job gets the
// default value instead.
func (c *Capsule) reportUnusable(m *broker.Message, header string, err error) {
	c.o.Counters.Unusable.Add(header, "")
	c.o.Warn("a message has an unusable "+header+" header: the default applies", "queue", m.Queue, "seq", m.Seq, "error", err)
}
