package queue

import (
	"math"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// This file decides which attempts are excused, that is, exempt from max_attempts, and which jobs are isolated after
// worker crashes. quarantine.go handles the consequences for their tenants, and isolation.go decides when isolated jobs
// run. DESIGN.md has the reasons.
const (
	// A job becomes a suspect after suspectLosses deliveries were lost in worker crashes, and runs alone after
	// aloneLosses.
	suspectLosses = 2
	aloneLosses   = 4
	// culpritLosses is the number of lost deliveries after which a job counts against its tenant, provided that it
	// crashed a worker at least once while running alone.
	culpritLosses = 3
	// provenCrashes is the number of crashes while running alone after which a job's other losses count towards
	// max_attempts too. A single crash may be bad luck.
	provenCrashes = 2
	// protectedAttempts is the lowest max_attempts at which an attempt is excused when its worker crashes or stops.
	protectedAttempts = 3
	maxExcuses        = 20
)

// Stop says whether a delivery was lost because its worker or its agent shut down on purpose.
type Stop uint8

// The zero Stop means that no shutdown caused the loss.
const (
	WorkerStop Stop = iota + 1 // the worker had announced that it was stopping
	AgentStop                  // a clean stop of the agent has cut the job off
)

// Witness is an agent's report on whether other jobs were running in a worker process when it crashed.
type Witness uint8

// The zero Witness means that there is no report, because the agent has died too.
const (
	SawNobody Witness = iota + 1
	SawOthers
)

// AttemptLimit returns the number of a job's last allowed attempt: maxAttempts plus the attempts that were excused. It
// returns 0, for no limit, if maxAttempts is 0.
func AttemptLimit(maxAttempts, excused int) int {
	if maxAttempts == 0 {
		return 0
	}
	return maxAttempts + excused
}

// recordOutcome updates the crash counters of a job and of its tenant after a delivery has ended. It reports whether
// the attempt is excused, which means that it does not count towards max_attempts.
//
// A worker crash interrupts all jobs of that worker, so a job is blamed for the crash only if it was running alone. A
// job is excused at most maxExcuses times, so it still reaches max_attempts in the end.
func (q *Queue) recordOutcome(s *share, r *journal.Running, how *Settlement) bool {
	past, isolated := &r.Past, r.Past.Isolation == journal.Alone
	excused, settled := how.Stop == AgentStop || how.Stop == WorkerStop && q.retry.excusesLosses(), how.Result != Unused && how.Result != Lost
	if how.Crashed || settled {
		s.tenant.crashStats.record(how.Crashed, tenantStatsWindow)
		q.isolation.crashStats.record(how.Crashed, queueStatsWindow)
	}
	switch {
	case how.Crashed && (how.Witness == SawNobody || isolated && how.Witness != SawOthers):
		q.recordSoloCrash(s, r)
	case how.Crashed:
		saturatingIncrement(&past.Losses)
		excused = q.retry.excusesLosses()
		if key := q.keyOf(s, r.Line); q.accounts.isRecentCrash(q.accounts.get(key).Crashed) && q.isCrashOutlier(s, past) {
			q.raiseCrashScore(s, key, true)
		}
	case isolated && settled:
		q.lowerCrashScore(s, q.keyOf(s, r.Line))
	}
	if !excused || past.Excused >= maxExcuses {
		return false
	}
	past.Excused++
	return true
}

// recordSoloCrash blames a job for a worker crash, because it was the only job running on that worker. Once the job has
// caused provenCrashes such crashes, its earlier lost deliveries count towards max_attempts too.
func (q *Queue) recordSoloCrash(s *share, r *journal.Running) {
	past, isolated := &r.Past, r.Past.Isolation == journal.Alone
	wasCulprit := isCulprit(past)
	saturatingIncrement(&past.Losses)
	if saturatingIncrement(&past.Crashes); past.Crashes == provenCrashes {
		past.Excused -= min(past.Excused, past.Losses-past.Crashes)
	}
	if isolated {
		q.isolation.crashedAt = q.at
	}
	q.raiseCrashScore(s, q.keyOf(s, r.Line), !wasCulprit && (isCulprit(past) || isolated && q.retry.finalReason(r.Attempt, *past) != ""))
}

// isCulprit reports whether a job's crashes should count against its tenant. They do once the job has crashed a worker
// while running alone, and at least culpritLosses of its deliveries were lost in crashes.
func isCulprit(past *journal.Past) bool { return past.Crashes > 0 && past.Losses >= culpritLosses }

func saturatingIncrement(n *uint8) { *n = min(*n, math.MaxUint8-1) + 1 }
