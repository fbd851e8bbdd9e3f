package queue

import (
	"math"

	"github.com/fairlead/fairlead/agent/journal"
)

// This file decides which attempts are excused and which jobs are isolated, blame.go what follows for their tenants, and isolation.go when
// they run. DESIGN.md has the reasons.
const (
	// A job is a suspect after so many losses, and runs alone after so many.
	suspectLosses = 2
	aloneLosses   = 4
	// A job is held against its tenant after so many losses, if one was its own crash.
	culpritLosses = 3
	// After so many crashes of its own, its other losses count too. One may be bad luck.
	provenCrashes = 2
	// protectedAttempts is the least max_attempts under which a worker's crash or stop is excused.
	protectedAttempts = 3
	maxExcuses        = 20
)

// Stop says who cut a lost delivery off on purpose.
type Stop uint8

// The zero value is a delivery that nobody stopped.
const (
	WorkerStop Stop = iota + 1 // its worker had announced that it stops
	AgentStop                  // its agent's drain ended
)

// Witness is what an agent knows of the other jobs in a process that crashed.
type Witness uint8

// The zero value knows nothing: the agent is an older one, or has died too.
const (
	SawNobody Witness = iota + 1
	SawOthers
)

// AttemptLimit returns the attempt after whose failure a job is given up; 0 is never.
func AttemptLimit(maxAttempts, excused int) int {
	if maxAttempts == 0 {
		return 0
	}
	return maxAttempts + excused
}

// recordOutcome notes in r what the end of its delivery says about a job, and reports whether the attempt is excused.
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

// recordSoloCrash counts a loss that no other job can have caused.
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

func isCulprit(past *journal.Past) bool { return past.Crashes > 0 && past.Losses >= culpritLosses }

func saturatingIncrement(n *uint8) { *n = min(*n, math.MaxUint8-1) + 1 }
