package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// crashWindow is the longest time between the reports of lost deliveries that one worker crash causes.
	crashWindow = 100 * time.Millisecond
	// crashRetention is how long a worker crash counts against a tenant.
	crashRetention = 10 * time.Minute

	// A tenant's crash score ([journal.Account.Blame]) is set to warningScore when one of its jobs is found to crash
	// workers. A warned tenant is quarantined after a second such job, or when it loses a suspect job while its loss
	// rate is an outlier. Its jobs then run alone until apps have settled quarantineJobs of them in a row.
	warningScore   = 1
	quarantineJobs = 8
)

// raiseCrashScore counts a worker crash against the tenant key. Outside a quarantine, a crash counts only if newCulprit
// is true. Callers set it if the crash has identified a job as the cause, or if a warned tenant with an unusual loss
// rate has lost a suspect job. The first counted crash is a warning, and a second one within crashRetention starts a
// quarantine. During a quarantine, every call restarts the quarantine.
func (q *Queue) raiseCrashScore(s *share, key string, newCulprit bool) {
	a := q.accounts.get(key)
	quarantined := q.accounts.isQuarantined(&a)
	if !newCulprit && !quarantined {
		return
	}
	a.Blame = warningScore
	if q.accounts.isRecentCrash(a.Crashed) {
		a.Blame += quarantineJobs
	}
	a.Crashed = q.at
	q.accounts.save(s.tenant, key, a)
	q.refreshTenant(s.tenant)
	if !quarantined {
		q.clearSuspects()
	}
}

// clearSuspects lowers the loss count of waiting jobs that were suspected of crashing workers, so that they are no
// longer suspects. It runs when a culprit was found, which explains their losses. It skips jobs that have crashed alone
// or whose tenant has a recent crash, and looks at no more than maxPerStep jobs.
func (q *Queue) clearSuspects() {
	var cleared []uint64
	looked := 0
	for j := range q.jobs.Ascend(jobs.Ready, 0) {
		if looked++; looked > maxPerStep {
			break
		}
		past := q.state.Back[j.Seq].Past
		if past.Losses >= suspectLosses && past.Crashes == 0 && !q.accounts.isRecentCrash(q.accounts.get(q.keyOf(shareOfJob(j), j.Subject)).Crashed) {
			cleared = append(cleared, j.Seq)
		}
	}
	for _, seq := range cleared {
		b := q.state.Back[seq]
		b.Past.Losses = suspectLosses - 1
		b.Past.Isolation = q.retry.isolationAfter(b.Attempt, b.Past)
		q.makeReady(seq, b.Past)
	}
}

// lowerCrashScore takes one point off a quarantined tenant's crash score. Call it when an app has settled a job of the
// tenant that ran alone.
func (q *Queue) lowerCrashScore(s *share, key string) {
	if a := q.accounts.get(key); q.accounts.isQuarantined(&a) {
		a.Blame--
		q.accounts.save(s.tenant, key, a)
		q.refreshTenant(s.tenant)
	}
}

// isCrashOutlier reports whether the job with this past is suspected of crashing workers, and its tenant loses far more
// deliveries to crashes than the queue as a whole.
func (q *Queue) isCrashOutlier(s *share, past *journal.Past) bool {
	return past.Losses >= suspectLosses && s.tenant.crashStats.isOutlier(q.isolation.crashStats)
}

// pickForEarlyIsolation reports whether a job that was just lost in a crash should run alone next, before its own loss
// count requires that. It picks a suspect whose tenant loses unusually many deliveries. It records the time of the
// pick, so that it picks at most one job per crash.
func (q *Queue) pickForEarlyIsolation(s *share, past journal.Past) bool {
	i := &q.isolation
	if q.at.Sub(i.lastEarlyPick) < crashWindow || !q.isCrashOutlier(s, &past) {
		return false
	}
	i.lastEarlyPick = q.at
	return true
}
