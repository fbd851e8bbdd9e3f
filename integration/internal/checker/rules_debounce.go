package checker

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// checkLongestWait wants a version to keep its place once the longest wait is over. The wait counts from the first of the versions that
// replaced each other. Each of them alone is due in time even if none ever runs.
func (o *oracle) checkLongestWait(j *job) {
	if first := o.firstWaiting(j); j.origin.from > first.origin.to+j.maxWait+o.drift() {
		o.report(promiseLongestWait, j.origin.to, j, "came at %s, and every version before it was replaced since %v at %s",
			formatMoment(j.origin.from), first, formatMoment(first.origin.to))
	}
}

// firstWaiting returns the earliest version whose wait the job has surely carried on, or else the job itself.
func (o *oracle) firstWaiting(j *job) *job {
	versions := o.debouncedVersions(j)
	for i := slices.Index(versions, j); i > 0 && o.replacedWaiting(versions[i-1]); i-- {
		j = versions[i-1]
	}
	return j
}

// debouncedVersions returns the jobs of j's id, oldest first, if they were surely published one after another and all have the same longest wait.
func (o *oracle) debouncedVersions(j *job) []*job {
	if j.maxWait == 0 {
		return nil
	}
	versions := append(o.othersWithSameID(j), j)
	slices.SortStableFunc(versions, func(a, b *job) int { return cmp.Compare(a.origin.from, b.origin.from) })
	for i, version := range versions {
		if !version.certain || version.maxWait != j.maxWait || i > 0 && versions[i-1].origin.to >= version.origin.from {
			return nil
		}
	}
	return versions
}

// replacedWaiting reports whether the job was surely replaced, and no agent can have had it before.
func (o *oracle) replacedWaiting(j *job) bool {
	by := j.endedBy()
	return by < forever && slices.Equal(o.possibleEndStates(j, by), []api.JobState{api.JobReplaced}) && !o.mayBeTaken(j, span{by, by})
}
