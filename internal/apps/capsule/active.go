package capsule

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// ReservedFences is how many numbers after the fence of its consumer lease a capsule may give to its workers. When they are
// used up, it claims the lease again.
const ReservedFences = 10_000

// activePatience is how long a queue with a single active consumer waits for the next pull of its active worker.
const activePatience = 250 * time.Millisecond

// activeWorker is the worker process that got the last job of a queue with a single active consumer. The consumer lease
// belongs to the capsule, so the capsule chooses among its workers. All workers without a session count as one.
//
// The active worker gets the next job too, if it has finished the last one and has room. The fence rises whenever another
// worker gets a job, and after each job whose handler may still be running.
type activeWorker struct {
	worker      *inflight.Worker
	session     context.Context // nil without a session
	declaration *declaration    // nil unless the session has declared its slots
	tenure      *broker.Tenure  // the lease epoch of the last job; nil before the first
	fenceOffset uint64          // that job's fence, minus the epoch's
	reported    bool            // the worker has reported that job's result, so its handler has ended
	failed      bool            // that job has failed
	keeps       bool            // the worker has finished that job, and keeps the queue
	seenAt      time.Time       // when that job or the worker's last pull ended
}

// noteStart makes the worker of p the active one, and sets the fence of its job m.
func (a *activeWorker) noteStart(p *pull, m *broker.Message) {
	if m.Tenure == a.tenure {
		m.FenceOffset = a.fenceOffset
		if p.worker != a.worker || !a.reported {
			m.FenceOffset++
		}
	}
	*a = activeWorker{worker: p.worker, session: p.session, declaration: p.declaration, tenure: m.Tenure, fenceOffset: m.FenceOffset}
}

// noteEnd records how the active worker's job has ended. After a failure or a snooze, another worker gets the next try.
// Otherwise a sick or outdated worker would use up every attempt, or put off every job.
func (a *activeWorker) noteEnd(how queue.Result, now time.Time) {
	a.reported = how != queue.Lost && how != queue.TimedOut && how != queue.Unused // a revoked job also returns as unused
	a.keeps, a.seenAt = a.tenure != nil && !a.failed && (how == queue.Ack || how == queue.Reject), now
}

// notePullEnded records the end of any pull.
func (a *activeWorker) notePullEnded(p *pull, now time.Time) {
	if a.keeps && p.worker == a.worker {
		a.seenAt = now
	}
}

// isAwaited reports whether the queue should wait for the active worker, which has room but no open pull. It will send one in
// a moment. A pull that does not wait is never held up for that.
func (a *activeWorker) isAwaited(pulls []*pull, now time.Time) bool {
	if !a.keeps || now.Sub(a.seenAt) >= activePatience || a.session != nil && a.session.Err() != nil {
		return false
	}
	slots := 1
	if a.declaration != nil {
		slots = a.declaration.slots - a.declaration.overdue()
	}
	return a.worker.Unsettled() < slots && !slices.ContainsFunc(pulls, func(p *pull) bool { return p.noWait || p.worker == a.worker })
}

// hasUsedUp reports whether the fence cannot rise again in the lease epoch t.
func (a *activeWorker) hasUsedUp(t *broker.Tenure) bool {
	return t != nil && t == a.tenure && a.fenceOffset == ReservedFences
}

// awaitsActiveWorker reports whether s has a single active consumer, and its next job is kept for the worker of the last one.
func (c *Capsule) awaitsActiveWorker(s *source, now time.Time) bool {
	return s.def.SingleActiveConsumer && s.active.isAwaited(c.pulls, now)
}

// runsActiveJob reports whether the worker has an unfinished job of a queue with a single active consumer.
func (c *Capsule) runsActiveJob(w *inflight.Worker) bool {
	return slices.ContainsFunc(c.sources, func(s *source) bool { return s.tenure != nil && s.active.worker == w && s.load.Jobs() > 0 })
}

// isActiveElsewhere reports whether the worker is the single active consumer of a queue other than own, which has more jobs.
func (c *Capsule) isActiveElsewhere(w *inflight.Worker, own *source) bool {
	return slices.ContainsFunc(c.sources, func(s *source) bool { return s != own && s.tenure != nil && s.active.worker == w && !s.empty })
}
