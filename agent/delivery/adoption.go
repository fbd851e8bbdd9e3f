package delivery

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/internal/member/inflight"
	"github.com/fairlead/fairlead/agent/queue"
)

// minAdoptedLease is the shortest lease of an adopted job whose token names none.
const minAdoptedLease = time.Minute

// adopter is a [Leaders] that also gives an adopted job its place at this agent.
type adopter interface {
	// AdoptInto is like Leaders.Adopt. It also counts the job in the named capsule, or else in another capsule of its queue,
	// and completes m. With the status ok, done gets that capsule and its lease.
	AdoptInto(m *broker.Message, capsule string, done func(api.Status, Owner, time.Duration))
	// JoinWorker counts the adopted job m among the jobs of a worker process.
	JoinWorker(m *broker.Message, w *inflight.Worker)
	// Wake tells the capsules of a queue that they may have a free slot.
	Wake(queue string)
}

// withoutCapsules is the adopter for any other [Leaders], and the [Owner] of its jobs.
type withoutCapsules struct{ Leaders }

func (l withoutCapsules) AdoptInto(m *broker.Message, _ string, done func(api.Status, Owner, time.Duration)) {
	l.Adopt(m, func(st api.Status) { done(st, l, 0) })
}
func (withoutCapsules) JoinWorker(*broker.Message, *inflight.Worker) {}
func (withoutCapsules) Wake(string)                                  {}
func (withoutCapsules) Released(string, int, queue.Result)           {}

func adopterOf(l Leaders) adopter {
	if a, ok := l.(adopter); ok {
		return a
	}
	return withoutCapsules{l}
}

// adopt asks the leader for the running job m, which another agent process has delivered with the given token. If the
// leader agrees, the registry tracks the delivery, and calls then with it under the lock. done gets the leader's status.
func (b *Book) adopt(token string, m *broker.Message, then func(*entry), done func(api.Status)) {
	from := originOf(token, m.Queue)
	b.adopter.AdoptInto(m, from.capsule, func(st api.Status, owner Owner, capsuleLease time.Duration) {
		b.mu.Lock()
		if st == api.StatusOK && !b.closed {
			e := b.byToken[token]
			if e == nil {
				from.lease = cmp.Or(from.lease, max(capsuleLease, minAdoptedLease))
				e = b.trackAdoptedLocked(token, m, owner, from)
			}
			if e.state == live {
				then(e)
			}
		}
		b.mu.Unlock()
		done(st)
	})
}

// trackAdoptedLocked registers an adopted delivery. It is unclaimed until its worker extends it, and has no deadline yet.
func (b *Book) trackAdoptedLocked(token string, m *broker.Message, owner Owner, from origin) *entry {
	b.outstanding.Add(1)
	now := b.now()
	e := &entry{id: b.outcomes.issue(now), token: token, owner: owner, m: m, deliveredAt: now, renewedAt: now, written: true, lease: from.lease}
	e.mark, e.unclaimed = from.process, true
	if !m.Assigned.IsZero() {
		e.deliveredAt = m.Assigned.Sub(b.start)
	}
	if m.TimeLimit > 0 {
		e.timeoutAt = max(e.deliveredAt+m.TimeLimit, now, 1)
		b.scheduleExpiryLocked(e.timeoutAt)
	}
	b.linkLocked(e)
	return e
}

// detached reports whether the worker of an adopted job has a session, but this agent does not know which.
func (e *entry) detached() bool { return e.mark != "" && e.session == nil }

// attachLocked moves an adopted job to an open session of its worker process, and reports whether there is one. Nothing
// says which of the process's sessions runs the job. So the job stays as long as any of them, and all get its events.
func (b *Book) attachLocked(e *entry) bool {
	p := b.processes[e.mark]
	if p == nil {
		return false
	}
	for s := range p.sessions { // any will do
		e.session, s.held[e.id] = s, e
		return true
	}
	return false
}
