package queue

import (
	"math"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// This file decides which jobs are isolated, and isolation.go when they run. DESIGN.md has the reasons.
const (
	// A job is a suspect after so many losses, runs alone after so many, and is held against its tenant after so many or when it dies.
	suspectLosses = 2
	aloneLosses   = 3
	guiltyLosses  = 4
	// protectedAttempts is the least max_attempts under which every last attempt runs alone after a crash in the queue.
	protectedAttempts = 3
	// crashMemory is how long a crash counts against a tenant, and keeps the queue wary.
	crashMemory = 10 * time.Minute

	// A tenant's blame is warned after one guilty job. The next one puts it into quarantine, until it has settled probation jobs in a row.
	warned    = 1
	probation = 8
)

// quarantines reports whether all jobs of an account's tenant run alone.
func (q *Queue) quarantines(a *journal.Account) bool {
	return a.Blame > warned && q.recent(a.Crashed)
}

func (q *Queue) recent(crash journal.Instant) bool {
	return crash != 0 && q.at.Sub(crash) < crashMemory
}

// isolationAfter returns the isolation that a job's own past calls for, after so many attempts.
func (q *Queue) isolationAfter(attempts int, past journal.Past) journal.Isolation {
	last := q.final(attempts+1) != ""
	wary := q.def.Retry.MaxAttempts >= protectedAttempts && q.recent(q.state.Ledger.Queue.Crashed)
	switch {
	case past.Losses >= aloneLosses, last && (past.Losses > 0 || wary):
		return journal.Alone
	case past.Losses >= suspectLosses:
		return journal.Suspect
	}
	return journal.Shared
}

// crashed notes that a delivery has ended with its session or agent, and counts the loss in r.
func (q *Queue) crashed(s *share, r *journal.Running) {
	r.Past.Losses = min(r.Past.Losses, math.MaxUint8-1) + 1
	q.state.Ledger.Queue.Crashed, q.accounts.queueChanged = q.at, true
	if r.Past.Isolation != journal.Alone {
		return // any job of the session may have been the cause
	}
	q.endStint()
	key := q.keyOf(s, r.Line)
	a := q.accountOf(key)
	guilty := r.Past.Losses == guiltyLosses || r.Past.Losses < guiltyLosses && q.final(r.Attempt) != "" // once for each job
	if !guilty && !q.quarantines(&a) {
		return
	}
	a.Blame = warned
	if q.recent(a.Crashed) {
		a.Blame += probation
	}
	a.Crashed = q.at
	q.save(s.tenant, key, a)
	q.refreshTenant(s.tenant)
}

// survived notes that an app has settled a job that ran alone.
func (q *Queue) survived(s *share, key string) {
	if a := q.accountOf(key); q.quarantines(&a) {
		a.Blame--
		q.save(s.tenant, key, a)
		q.refreshTenant(s.tenant)
	}
}
