package checker

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// idFreeingStates are the ends that free an id. The id of a replaced job has passed to its successor.
var idFreeingStates = []api.JobState{api.JobCancelled, api.JobPurged, api.JobEvicted, api.JobExpired, api.JobReplaced}

func freesID(state api.JobState) bool { return slices.Contains(idFreeingStates, state) }

func (o *oracle) checkReplaced(j *job) {
	next := o.successor(j)
	if next == nil {
		return
	}
	for _, d := range j.deliveries {
		if d.pull.taken.from > next.origin.to {
			o.report(promiseReplaced, d.pull.to, j, "was delivered at %s, after %v had replaced it", formatMoment(d.pull.to), next)
			return
		}
	}
	for _, s := range j.observations {
		if state := s.shown.State; s.from > next.origin.to && !state.Ended() && state != api.JobRunning {
			o.report(promiseState, s.to, j, "was %s at %s, after %v had replaced it", state, formatMoment(s.to), next)
			return
		}
	}
}

// checkNewest finds concurrent versions that have replaced each other: following the replacers must lead to a job that ended otherwise.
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

// checkIDOnce wants an accepted id to have been free.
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
		// Between a delayed job and another, an id holds if the queue had a leader and room, and concurrent publishes took less than a second.
		crossing := (holder.handle == "") != (j.handle == "")
		stalled := !holder.before(j) && max(holder.origin.to-holder.origin.from, j.origin.to-j.origin.from) >= time.Second
		if crossing && (stalled || !o.isSingleTry(holder.origin) || !o.isSingleTry(j.origin) || o.queue.isBounded()) {
			continue
		}
		t := max(j.origin.to, holder.origin.to)
		freed := func(other *job) bool {
			// The newest version decides, and a delayed one can enter the queue after a job that was published later.
			newest := !other.before(holder) || other.replace && other.handle != "" && holder.handle == "" && other.enteredBy() > holder.origin.from
			return newest && other.origin.from <= t && (slices.ContainsFunc(o.possibleEndStates(other, t), freesID) || o.mayErase(other, t))
		}
		if slices.ContainsFunc(sameID, freed) || !holder.before(j) && freed(j) || o.mayForgetIDs(span{holder.origin.from, t}) {
			continue
		}
		o.report(promiseIDOnce, t, j, "was accepted although %v had its id", holder)
	}
}

// A form says whether a job was published with a delay. Without a header for duplicates, each form has its own ids.
type delayClass int

const (
	eitherClass delayClass = iota
	undelayedClass
	delayedClass
)

// delayClass is eitherClass for a retried dead letter, and if the delay can have ended before the job was stored.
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

// mustDedupAgainst reports whether the later of two publishes of an id had to take the other one into account.
func (j *job) mustDedupAgainst(other *job) bool {
	sameForm := j.delayClass() == other.delayClass() && j.delayClass() != eitherClass
	return sameForm || j.dedup != "" && (other.dedup != "" || other.before(j))
}

// mayDedupAgainst reports whether a publish can be a duplicate of another job of its id.
func (j *job) mayDedupAgainst(other *job) bool {
	return j.dedup != "" || j.delayClass() == other.delayClass() || j.delayClass() == eitherClass || other.delayClass() == eitherClass
}

// wantsUnique reports whether a job, or the dead letter that it was, wants to be the only unfinished one of its id.
func (j *job) wantsUnique() bool { return j.dedup == api.DedupUnfinished && !j.publish.replace }

// checkUnique wants no other job of the id to have been unfinished all through an accepted publish or retry.
func (o *oracle) checkUnique(j *job) {
	for _, other := range o.othersWithSameID(j) {
		t := max(j.origin.to, other.origin.to)
		rival := other.wantsUnique() && !j.before(other) && o.unfinished(j, t)
		same := j.parent != nil && j.parent == other.parent // two calls can name one copy
		if other.certain && !same && (other.before(j) || rival) && o.unfinished(other, t) {
			o.report(promiseIDOnce, t, j, "was accepted although %v had not ended", other)
		}
	}
}

// mayForgetIDs reports whether the dedup_window can have passed within s, or NATS restarted while a limit may have needed the room of
// finished jobs, which remember their ids.
func (o *oracle) mayForgetIDs(s span) bool {
	return s.to-s.from >= o.queue.window-o.drift() ||
		o.queue.isBounded() && slices.ContainsFunc(o.faults, func(f fault) bool { return f.kind == brokerRestarted && f.overlaps(s) })
}

// checkDuplicates wants a job that can have held the id of each duplicate.
func (o *oracle) checkDuplicates() {
	for _, p := range o.publishes {
		if !p.duplicate || p.event || !o.isSingleTry(p.call) {
			continue
		}
		second := &job{message: p.message, origin: p.call, publish: p, certain: true}
		holds := func(j *job) bool {
			idFreed := j.endedBy() < p.from && !slices.ContainsFunc(j.consistentEndStates(), func(state api.JobState) bool {
				return !freesID(state) && o.mayEnd(j, state, j.endedBy())
			})
			over := p.dedup == api.DedupNone || p.dedup == api.DedupUnfinished && j.endedBy() < p.from ||
				p.dedup != api.DedupUnfinished && o.windowEnded(j, p.from)
			overtook := j.publish.request == p.request && o.queue.isBounded() // while the line waited for room
			return (!second.before(j) || overtook) && !idFreed && !over && o.erasedBy(j) >= p.from
		}
		// A replaced job has passed its id on, also to a version of the other form.
		conflicts := func(j *job) bool {
			return second.mayDedupAgainst(j) && (holds(j) || o.mayEnd(j, api.JobReplaced, p.to))
		}
		if sameID := o.othersWithSameID(second); p.replace || !slices.ContainsFunc(sameID, holds) || !slices.ContainsFunc(sameID, conflicts) {
			o.report(promiseDuplicate, p.to, second, "was dropped as a duplicate of one of %v", sameID)
		}
	}
}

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
		// Of two concurrent retries, one can take the other's job for a newer version. It is refused, as it must be, under the wrong code.
		raced := dead.publish.replace && slices.ContainsFunc(copies, func(j *job) bool { return j.origin.effect().overlaps(r.span) })
		held := dead.wantsUnique() && slices.ContainsFunc(o.othersWithSameID(dead), func(j *job) bool {
			own := j.parent == dead && o.unfinished(j, r.to) // the retry has to recognize that one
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
