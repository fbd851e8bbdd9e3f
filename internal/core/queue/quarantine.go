package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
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

// raiseCrashScore counts a worker crash against a tenant, which can put the tenant in quarantine: each of its jobs then
// runs alone on a worker. The first counted crash is a warning, and a second one within crashRetention starts the
// quarantine.
//
// During a quarantine, every call restarts the quarantine. At other times, a crash counts only if newCulprit is true.
// Callers pass true in two cases:
//
//   - The crash has identified one of the tenant's jobs as the cause.
//   - The tenant has been warned, loses unusually many deliveries to crashes, and has just lost a job that was already
//     under suspicion.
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

// clearSuspects stops suspecting waiting jobs of crashing workers, by lowering their counts of lost deliveries. It runs
// when another job was found to cause crashes, because that job explains their losses.
//
// A job stays a suspect if it has crashed a worker while running alone, or if its tenant has a recent crash.
// clearSuspects examines at most maxPerStep jobs.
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

// lowerCrashScore moves a quarantined tenant one step closer to the end of its quarantine, by taking one point off its
// crash score. Call it when one of the tenant's jobs has run alone on a worker, and the app has reported a result
// instead of crashing.
func (q *Queue) lowerCrashScore(s *share, key string) {
	if a := q.accounts.get(key); q.accounts.isQuarantined(&a) {
		a.Blame--
		q.accounts.save(s.tenant, key, a)
		q.refreshTenant(s.tenant)
	}
}

// isCrashOutlier reports whether both a job and its tenant look like the cause of worker crashes. The job's attempt
// history must make it a suspect, and the tenant must lose far more of its deliveries to crashes than the queue as a
// whole.
func (q *Queue) isCrashOutlier(s *share, past *journal.Past) bool {
	return past.Losses >= suspectLosses && s.tenant.crashStats.isOutlier(q.isolation.crashStats)
}

// pickForEarlyIsolation reports whether a job that a worker crash has just interrupted should run alone on its next
// attempt, earlier than its own crash history requires. It picks a job that is already suspected of crashing workers,
// if the job's tenant loses unusually many deliveries to crashes. It records the time of each pick, so that it picks at
// most one job per crash.
func (q *Queue) pickForEarlyIsolation(s *share, past journal.Past) bool {
	i := &q.isolation
	if q.at.Sub(i.lastEarlyPick) < crashWindow || !q.isCrashOutlier(s, &past) {
		return false
	}
	i.lastEarlyPick = q.at
	return true
}
