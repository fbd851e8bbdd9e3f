package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// crashWindow is how far apart the losses of one crash arrive, at most.
	crashWindow = 100 * time.Millisecond
	// crashRetention is how long a crash counts against a tenant.
	crashRetention = 10 * time.Minute

	// A tenant's blame is warned after one guilty job. The next one, or a suspect while the tenant stands out, puts it into quarantine,
	// until it has settled probation jobs in a row.
	warningScore   = 1
	quarantineJobs = 8
)

// raiseCrashScore holds a crash against a tenant: once for each guilty job, and each time during a quarantine.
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

// clearSuspects lifts the suspicion from the waiting jobs of blameless tenants: a guilty job explains their losses.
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

// lowerCrashScore notes that an app has settled a job that ran alone.
func (q *Queue) lowerCrashScore(s *share, key string) {
	if a := q.accounts.get(key); q.accounts.isQuarantined(&a) {
		a.Blame--
		q.accounts.save(s.tenant, key, a)
		q.refreshTenant(s.tenant)
	}
}

// isCrashOutlier reports whether a job is a suspect, and its tenant loses unusually many deliveries.
func (q *Queue) isCrashOutlier(s *share, past *journal.Past) bool {
	return past.Losses >= suspectLosses && s.tenant.crashStats.isOutlier(q.isolation.crashStats)
}

// pickForEarlyIsolation reports whether a job that was just lost should run alone before its past calls for that. One job of a crash may.
func (q *Queue) pickForEarlyIsolation(s *share, past journal.Past) bool {
	i := &q.isolation
	if q.at.Sub(i.lastEarlyPick) < crashWindow || !q.isCrashOutlier(s, &past) {
		return false
	}
	i.lastEarlyPick = q.at
	return true
}
