package node

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/adhoc"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// describeTimeout limits the read of a job that is adopted without a note. The adoption goes ahead without it.
const describeTimeout = time.Second

// Adopt implements [delivery.Leaders].
func (st settler) Adopt(m *broker.Message, name string, inherited bool, done func(api.Status, delivery.Owner, time.Duration)) {
	n, member := st.node, st.node.Member(m.Queue)
	if member == nil {
		done(api.StatusUnknown, nil, 0)
		return
	}
	c, lease := n.capsuleForAdopted(name, m.Queue)
	finish := c.Reserve(m.Queue)
	ask := func(member *leader.Member) {
		r := leader.Adopt{Seq: m.Seq, Token: tokenOf(m), Inherit: inherited}
		if !m.EnqueuedAt.IsZero() {
			r.Kind = new(m.Kind)
		}
		member.Transfer(r, func(status queue.Status, job *inflight.Job, attempt *inflight.Attempt) {
			def, _ := n.Definition(m.Queue)
			completeAdopted(&def, m, job, attempt)
			finish(job)
			done(status, c, lease)
		})
	}
	if !m.EnqueuedAt.IsZero() { // the note had its headers
		member.Post(ask)
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(n.Life, describeTimeout)
		defer cancel()
		def, _ := n.Definition(m.Queue)
		n.Client.TryDescribe(ctx, &def, m) // only views and statistics need more than the leader knows
		member.Post(ask)
	}()
}

// completeAdopted adds the leader's answer to the adopted job m. The attempt may be nil.
func completeAdopted(def *config.Queue, m *broker.Message, job *inflight.Job, attempt *inflight.Attempt) {
	m.Job, m.Assigned = job, time.Now()
	m.Level = min(m.Level, def.Levels-1) // the previous agent may have had more levels
	if attempt == nil {
		return
	}
	m.Attempt, m.Snoozes, m.TimeLimit, m.Assigned = attempt.Number, int(attempt.Past.Snoozes), attempt.TimeLimit, m.Assigned.Add(-attempt.Elapsed)
	m.MaxAttempts, m.UnknownKindGrace = queue.AttemptLimit(def.Retry.MaxAttempts, int(attempt.Past.Excused)), def.UnknownKindGrace
	if attempt.Line != "" {
		at := queue.AddressOf(def, attempt.Line)
		m.Level, m.Key, m.Lock, m.Kind = at.Level, at.Key, cmp.Or(m.Lock, attempt.Lock), cmp.Or(m.Kind, attempt.Kind)
	}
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

// WakeCapsules tells the capsules of a queue that they may have a free slot.
func (st settler) WakeCapsules(queue string) { st.node.wakeCapsules(queue) }
