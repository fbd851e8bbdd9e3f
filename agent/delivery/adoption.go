package delivery

import "github.com/fairlead/fairlead/agent/api"

// ExpectAdoption makes [Book.ReturnAll] leave running jobs with their workers, as a crash of the agent would. The next
// agent adopts them. The jobs of a worker that is stopping are still returned, unless that agent follows at once.
func (b *Book) ExpectAdoption(atOnce bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expectsAdoption, b.restarts = true, atOnce
}

// Running describes the jobs that apps are running.
type Running struct {
	// MayBeOrphaned is true if the worker of a job may not reach the next agent: it has no session, or may have stopped by then.
	MayBeOrphaned bool
	// UnderLease is true if a single active consumer runs a job.
	UnderLease bool
}

// Running describes the jobs that apps are running now. needsLease reports whether a queue has a single active consumer,
// which an adopted job does not show.
func (b *Book) Running(needsLease func(queue string) bool) (r Running) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.byToken { // order does not matter: any job decides
		if e.state != live {
			continue
		}
		wasAdopted := e.owner == noOwner{}
		r.MayBeOrphaned = r.MayBeOrphaned || !wasAdopted && (e.session == nil || e.session.ID == "" || b.endsBeforeSuccessorLocked(e.session))
		r.UnderLease = r.UnderLease || e.m.Tenure != nil || wasAdopted && needsLease(e.m.Queue)
	}
	return r
}

// endsBeforeSuccessorLocked reports whether the session's worker may be gone before the next agent listens.
func (b *Book) endsBeforeSuccessorLocked(s *Session) bool { return s.stopping && !b.restarts }

// leaveLocked stops tracking a running job without telling its worker or its leader, if another agent is to adopt the
// job. It reports whether it has done so.
func (b *Book) leaveLocked(e *entry) bool {
	if !b.expectsAdoption || !e.written || e.revoked == api.RevokedTimeout || e.session != nil && b.endsBeforeSuccessorLocked(e.session) {
		return false
	}
	b.closeLocked(e, outcomeExpired, b.now())
	b.outcomes.forget(e.id) // only the leader knows it
	b.decrementInFlightLocked(1)
	return true
}
