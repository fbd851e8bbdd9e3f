package checker

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// checkLongestWait checks that a debounced job is no longer replaced once its maximum wait is over. The wait is
// measured from the first version in the chain of replacements. Checking each version's due time would not be enough,
// because every version can be due in time although none ever runs.
func (o *oracle) checkLongestWait(j *job) {
	if first := o.firstWaiting(j); j.origin.from > first.origin.to+j.maxWait+o.drift() {
		o.report(promiseLongestWait, j.origin.to, j, "came at %s, and every version before it was replaced since %v at %s",
			formatMoment(j.origin.from), first, formatMoment(first.origin.to))
	}
}

// firstWaiting returns the first version in the unbroken chain of replacements that certainly leads to j. The maximum
// debounce wait of j is measured from that version. It returns j itself if there is no such chain.
func (o *oracle) firstWaiting(j *job) *job {
	versions := o.debouncedVersions(j)
	for i := slices.Index(versions, j); i > 0 && o.replacedWaiting(versions[i-1]); i-- {
		j = versions[i-1]
	}
	return j
}

// debouncedVersions returns all jobs with the tenant and id of j, oldest first. It returns nil unless they were
// certainly published one after another, and all have the same nonzero maximum wait.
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

// replacedWaiting reports whether the job was certainly replaced before any agent can have received it from the leader.
func (o *oracle) replacedWaiting(j *job) bool {
	by := j.endedBy()
	return by < forever && slices.Equal(o.possibleEndStates(j, by), []api.JobState{api.JobReplaced}) && !o.mayBeTaken(j, span{by, by})
}
