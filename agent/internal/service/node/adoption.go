package node

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/agent/delivery"
	"github.com/fairlead/fairlead/agent/internal/core/adhoc"
	"github.com/fairlead/fairlead/agent/internal/member/inflight"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
)

// describeTimeout limits the read of a job that is being adopted. The adoption goes ahead without it.
const describeTimeout = time.Second

// Adopt asks the leader to make this agent responsible for a delivery that another agent process made.
func (st settler) Adopt(m *broker.Message, done func(api.Status)) {
	st.AdoptInto(m, m.Queue, func(status api.Status, _ delivery.Owner, _ time.Duration) { done(status) })
}

// AdoptInto is like Adopt, and makes m an ordinary job of the named capsule. The callback also gets the capsule that has
// the job, and its lease.
func (st settler) AdoptInto(m *broker.Message, name string, done func(api.Status, delivery.Owner, time.Duration)) {
	n, member := st.node, st.node.Member(m.Queue)
	if member == nil {
		done(api.StatusUnknown, nil, 0)
		return
	}
	c, lease := n.capsuleForAdopted(name, m.Queue)
	finish := c.Reserve(m.Queue)
	adopted := func(status queue.Status, job *inflight.Job, attempt *inflight.Attempt) {
		m.Job, m.Assigned = job, time.Now()
		if def, _ := n.Definition(m.Queue); attempt != nil {
			m.Attempt, m.Snoozes, m.TimeLimit, m.Assigned = attempt.Number, int(attempt.Past.Snoozes), attempt.TimeLimit, m.Assigned.Add(-attempt.Elapsed)
			m.MaxAttempts, m.UnknownKindGrace = queue.AttemptLimit(def.Retry.MaxAttempts, int(attempt.Past.Excused)), def.UnknownKindGrace
		}
		finish(job)
		done(status, c, lease)
	}
	go func() {
		ctx, cancel := context.WithTimeout(n.Life, describeTimeout)
		defer cancel()
		def, _ := n.Definition(m.Queue)
		_ = n.Client.Describe(ctx, &def, m) // only views and statistics need the job's tenant and kind
		member.Post(func(member *leader.Member) { member.Transfer(leader.Adopt{Seq: m.Seq, Token: tokenOf(m)}, adopted) })
	}()
}

// capsuleForAdopted returns the capsule for an adopted job of a queue, and that capsule's lease. It is the named capsule,
// if that reads the queue here. Otherwise it is the queue's first configured capsule.
func (n *Node) capsuleForAdopted(name, queue string) (c *capsule.Capsule, lease time.Duration) {
	unknown := func(queue string) bool { return n.Member(queue) == nil }
	if queues, err := adhoc.Queues(name); adhoc.IsName(name) && err == nil && slices.Contains(queues, queue) && !slices.ContainsFunc(queues, unknown) {
		_, _ = n.capsuleFor(name, nil) // creates it, unless the agent is draining or has too many
	}
	for settings, reader := range n.Readers(queue) {
		if c == nil || settings.Name == name {
			c, lease = reader, settings.Lease
		}
	}
	return c, lease
}

// JoinWorker counts the adopted job m among the jobs of a worker process.
func (st settler) JoinWorker(m *broker.Message, w *inflight.Worker) {
	st.node.Member(m.Queue).Post(func(*leader.Member) { m.Job.Join(w) })
}

// Wake tells the capsules of a queue that they may have a free slot.
func (st settler) Wake(queue string) { st.node.wakeCapsules(queue) }
