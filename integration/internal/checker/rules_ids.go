package checker

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// idFreeingStates lists the final states in which a job releases its id for reuse. A replaced job passes its id to the
// newer version.
var idFreeingStates = []api.JobState{api.JobCancelled, api.JobPurged, api.JobEvicted, api.JobExpired, api.JobReplaced}

func freesID(state api.JobState) bool { return slices.Contains(idFreeingStates, state) }

// checkReplaced checks that a job does not start, and is not shown as pending, after a newer version has replaced it.
func (o *oracle) checkReplaced(j *job) {
	next := o.successor(j)
	if next == nil {
		return
	}
	for _, d := range j.deliveries {
		if d.pull.taken.from > next.origin.to && !j.mayBeInterrupted(d.pull.to) {
			o.report(promiseReplaced, d.pull.to, j, "was delivered at %s, after %v had replaced it", formatMoment(d.pull.to), next)
			return
		}
	}
	for _, s := range j.observations {
		if state := s.shown.State; s.from > next.origin.to && !state.Ended() && state != api.JobRunning && !j.mayBeInterrupted(s.from) {
			o.report(promiseState, s.to, j, "was %s at %s, after %v had replaced it", state, formatMoment(s.to), next)
			return
		}
	}
}

// checkNewest checks that concurrent versions of a job have not all replaced each other. From every replaced job, the
// chain of possible replacements must lead to a job that was not replaced.
func (o *oracle) checkNewest() {
	lost := filter(o.jobs, func(j *job) bool {
		return j.certain && slices.Equal(o.possibleEndStates(j, j.endedBy()), []api.JobState{api.JobReplaced})
	})
	for shrinks := true; shrinks; {
		rest := filter(lost, func(j *job) bool {
			return !slices.ContainsFunc(o.replacers(j, forever), func(other *job) bool { return !slices.Contains(lost, other) })
		})
		lost, shrinks = rest, len(rest) < len(lost)
	}
	if len(lost) > 0 {
		o.report(promiseNewest, forever, nil, "%v were all replaced, and by nothing else", lost)
	}
}

// checkIDOnce checks that no other job held the job's id when the queue accepted the job.
func (o *oracle) checkIDOnce(j *job) {
	if j.certain && j.wantsUnique() {
		o.checkUnique(j)
		return
	}
	if !j.certain || j.replace || j.parent != nil || j.dedup == api.DedupNone {
		return
	}
	sameID := o.othersWithSameID(j)
	for _, holder := range sameID {
		if !holder.certain || holder.parent != nil || j.before(holder) || holder.replace && !holder.before(j) {
			continue
		}
		if !j.mustDedupAgainst(holder) {
			continue
		}
		// Deduplication between a delayed and an undelayed job is promised only if the queue had a leader and free
		// capacity, and if concurrent publishes took less than a second.
		crossing := (holder.handle == "") != (j.handle == "")
		stalled := !holder.before(j) && max(holder.origin.to-holder.origin.from, j.origin.to-j.origin.from) >= time.Second
		if crossing && (stalled || !o.isSingleTry(holder.origin) || !o.isSingleTry(j.origin) || o.queue.isBounded()) {
			continue
		}
		t := max(j.origin.to, holder.origin.to)
		freed := func(other *job) bool {
			// The newest version decides whether the id is free. A delayed version can be the newest, because it can
			// enter the queue after a job that was published later.
			newest := !other.before(holder) || other.replace && other.handle != "" && holder.handle == "" && other.enteredBy() > holder.origin.from
			return newest && other.origin.from <= t && (slices.ContainsFunc(o.possibleEndStates(other, t), freesID) || o.mayErase(other, t))
		}
		if slices.ContainsFunc(sameID, freed) || !holder.before(j) && freed(j) || o.mayForgetIDs(span{holder.origin.from, t}) {
			continue
		}
		o.report(promiseIDOnce, t, j, "was accepted although %v had its id", holder)
	}
}

// A delayClass says whether a job was stored as a delayed job. Without a dedup header, delayed and undelayed jobs are
// deduplicated separately.
type delayClass int

const (
	eitherClass delayClass = iota
	undelayedClass
	delayedClass
)

// delayClass returns whether the job was stored as delayed or undelayed. It returns eitherClass if that is unknown: for
// a retried dead letter, and for a job whose delay might have ended before it was stored.
func (j *job) delayClass() delayClass {
	switch {
	case j.parent != nil:
		return eitherClass
	case j.delay == 0:
		return undelayedClass
	case j.handle != "", j.maxWait == 0 && j.origin.effect().to < j.origin.from+j.delay-rounding:
		return delayedClass
	}
	return eitherClass
}

// mustDedupAgainst reports whether the queue certainly had to deduplicate j against the other job, which has the same
// id. That depends on their dedup headers, and on whether each job was delayed.
func (j *job) mustDedupAgainst(other *job) bool {
	sameForm := j.delayClass() == other.delayClass() && j.delayClass() != eitherClass
	return sameForm || j.dedup != "" && (other.dedup != "" || other.before(j))
}

// mayDedupAgainst reports whether the queue is allowed to treat j as a duplicate of the other job, which has the same
// id.
func (j *job) mayDedupAgainst(other *job) bool {
	return j.dedup != "" || j.delayClass() == other.delayClass() || j.delayClass() == eitherClass || other.delayClass() == eitherClass
}

// wantsUnique reports whether the job must be the only unfinished job with its id. A retried dead letter inherits this
// requirement from its original publish.
func (j *job) wantsUnique() bool { return j.dedup == api.DedupUnfinished && !j.publish.replace }

// checkUnique checks that no other job with the same id was unfinished for the whole duration of the publish or retry
// that created j.
func (o *oracle) checkUnique(j *job) {
	for _, other := range o.othersWithSameID(j) {
		t := max(j.origin.to, other.origin.to)
		rival := other.wantsUnique() && !j.before(other) && o.unfinished(j, t)
		same := j.parent != nil && j.parent == other.parent // two retries can return the same new job
		if other.certain && !same && (other.before(j) || rival) && o.unfinished(other, t) {
			o.report(promiseIDOnce, t, j, "was accepted although %v had not ended", other)
		}
	}
}

// mayForgetIDs reports whether the queue might have forgotten the ids of earlier jobs during s. That can happen if s is
// as long as the dedup_window. It can also happen if NATS restarted and the queue has a size limit, because the ids are
// kept in finished jobs, which might have been deleted to make room.
func (o *oracle) mayForgetIDs(s span) bool {
	return s.to-s.from >= o.queue.window-o.drift() ||
		o.queue.isBounded() && slices.ContainsFunc(o.faults, func(f fault) bool { return f.kind == brokerRestarted && f.overlaps(s) })
}

// checkDuplicates checks that for each publish that was dropped as a duplicate, some other job might have held its id
// at that time.
func (o *oracle) checkDuplicates() {
	for _, p := range o.publishes {
		if !p.duplicate || p.event || p.once != "" || !o.isSingleTry(p.call) {
			continue
		}
		second := &job{message: p.message, origin: p.call, publish: p, certain: true}
		holds := func(j *job) bool {
			idFreed := j.endedBy() < p.from && !slices.ContainsFunc(j.consistentEndStates(), func(state api.JobState) bool {
				return !freesID(state) && o.mayEnd(j, state, j.endedBy())
			})
			over := p.dedup == api.DedupNone || p.dedup == api.DedupUnfinished && j.endedBy() < p.from ||
				p.dedup != api.DedupUnfinished && o.windowEnded(j, p.from)
			// A later line of the batch can have overtaken this line while it waited for free capacity.
			overtook := j.publish.request == p.request && o.queue.isBounded()
			return (!second.before(j) || overtook) && !idFreed && !over && o.erasedBy(j) >= p.from
		}
		// A replaced job has passed its id to the newer version, even if only one of the two was delayed.
		conflicts := func(j *job) bool {
			return second.mayDedupAgainst(j) && (holds(j) || o.mayEnd(j, api.JobReplaced, p.to))
		}
		if sameID := o.othersWithSameID(second); p.replace || !slices.ContainsFunc(sameID, holds) || !slices.ContainsFunc(sameID, conflicts) {
			o.report(promiseDuplicate, p.to, second, "was dropped as a duplicate of one of %v", sameID)
		}
	}
}

// checkRetries checks the response to each retry of a dead letter. A retry must not succeed twice, or after the job was
// replaced or erased. A refusal as replaced or not found must have a cause.
func (o *oracle) checkRetries() {
	for _, r := range o.retries {
		dead := o.bySeq(r.dead)
		if dead == nil {
			continue
		}
		first := dead
		for first.parent != nil {
			first = first.parent
		}
		copies := filter(o.jobs, func(j *job) bool { return j.parent == dead && j.origin != r.call && j.origin.from <= r.to })
		seenDead := slices.ContainsFunc(dead.observations, func(s observation) bool { return s.to < r.from && s.shown.State == api.JobDead })
		// When two retries run concurrently, one can mistake the other's job for a newer version. It is then correctly
		// refused, but with the wrong error code.
		raced := dead.publish.replace && slices.ContainsFunc(copies, func(j *job) bool { return j.origin.effect().overlaps(r.span) })
		held := dead.wantsUnique() && slices.ContainsFunc(o.othersWithSameID(dead), func(j *job) bool {
			// The retry must recognize a job that another retry of the same dead letter created.
			own := j.parent == dead && o.unfinished(j, r.to)
			return j.origin.from <= r.to && j.endedBy() >= r.from && !own
		})
		switch next := o.successor(dead); {
		case r.outcome == confirmed && o.erasedBy(dead) < r.from:
			o.report(promiseErased, r.to, dead, "was retried after its erasure")
		case r.outcome == confirmed && next != nil && next.origin.to < r.from:
			o.report(promiseRetry, r.to, dead, "was retried after %v had replaced it", next)
		case r.outcome == confirmed && slices.ContainsFunc(copies, func(j *job) bool { return j.seq != 0 && j.seq != r.seq }):
			o.report(promiseRetry, r.to, dead, "was retried twice")
		case r.code == api.CodeReplaced && len(o.replacers(first, r.to)) == 0 && !raced && !held:
			o.report(promiseRetry, r.to, dead, "was refused as replaced, but has no newer version")
		case r.code == api.CodeNotFound && seenDead && len(copies) == 0 && o.isSingleTry(r.call) && !o.mayErase(dead, r.to):
			o.report(promiseRetry, r.to, dead, "was dead, but a retry did not find it")
		}
	}
}
