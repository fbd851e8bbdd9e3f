package delivery

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
)

// minAdoptedLease is the shortest lease of an adopted job whose token names none.
const minAdoptedLease = time.Minute

// adoption is an open request to the leader for a running job that another agent process has delivered. A token has at
// most one, however often its worker extends the job meanwhile.
type adoption struct {
	known     broker.Message // what the token and the note say about the job
	inherited func(*entry)   // prepares the entry of a job from the note; nil for any other job
	waiters   []waiter       // the extensions that wait for the answer
	extension Settlement     // the latest of those
}

// adoptLocked returns the open adoption of a token, and creates it if there is none. The caller must then call start,
// without the lock.
func (b *Book) adoptLocked(token string, m *broker.Message) (a *adoption, start func()) {
	if a = b.adoptions[token]; a != nil {
		return a, func() {}
	}
	a = &adoption{known: *m}
	b.adoptions[token] = a
	return a, func() {
		from := originOf(token, m.Queue)
		b.leaders.Adopt(m, from.capsule, a.inherited != nil, func(st api.Status, owner Owner, capsuleLease time.Duration) {
			from.lease = cmp.Or(from.lease, max(capsuleLease, minAdoptedLease))
			b.finishAdoption(token, m, st, owner, from)
		})
	}
}

// finishAdoption handles the leader's answer. If the leader has agreed, the registry tracks the delivery from now on.
func (b *Book) finishAdoption(token string, m *broker.Message, st api.Status, owner Owner, from origin) {
	b.mu.Lock()
	a := b.adoptions[token]
	delete(b.adoptions, token)
	if st == api.StatusOK && !b.closed {
		e := b.byToken[token]
		if e == nil {
			e = b.trackAdoptedLocked(token, m, owner, from)
		}
		if e.state == live && a.inherited != nil {
			a.inherited(e)
		}
		if now := b.now(); e.state == live && len(a.waiters) > 0 {
			b.checkLimitLocked(e, now)
			st = b.extendLocked(e, a.extension.lease, now)
		}
	}
	b.mu.Unlock()
	if st == api.StatusOK {
		b.reportProgress(progress{m, a.extension.progress})
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, w := range a.waiters {
		w.resolveLocked(st)
	}
}

// trackAdoptedLocked registers an adopted delivery. It is unclaimed until its worker extends it.
func (b *Book) trackAdoptedLocked(token string, m *broker.Message, owner Owner, from origin) *entry {
	b.outstanding.Add(1)
	now := b.now()
	e := &entry{id: b.outcomes.issue(now), token: token, owner: owner, m: m, deliveredAt: now, renewedAt: now, written: true, lease: from.lease}
	e.mark, e.unclaimed, e.deadline = from.process, true, now+from.lease
	b.scheduleExpiryLocked(e.deadline)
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
