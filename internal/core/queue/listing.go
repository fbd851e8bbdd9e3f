package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// Listing holds the number of messages on each subject of a stream, including finished and running ones. Create one
// with [NewListing].
type Listing struct {
	first, last uint64
	counts      map[string]int
	subjects    []string   // sorted
	upper       [][]string // see LimitTo; nil if the listing is complete
}

// NewListing returns a [Listing] built from a stream's first and last sequences and its message counts by subject. It
// sorts the subjects, which can be slow, so the leader calls it on a background goroutine.
func NewListing(first, last uint64, counts map[string]int) *Listing {
	return &Listing{first: first, last: last, counts: counts, subjects: slices.Sorted(maps.Keys(counts))}
}

// Subjects returns the subjects in order. Do not change the slice.
func (l *Listing) Subjects() []string { return l.subjects }

// listingProgress tracks the remaining stages of loading a Listing into the queue. Each call of a stage does a bounded
// amount of work, and reports whether that stage is complete.
type listingProgress struct {
	*Listing
	stages []func() (complete bool)
}

// TakeIn replaces the queue's message counts with those in a listing of the stream. Each call does one bounded step,
// and reports whether the work is complete. Jobs that an operator has removed from the stream are recorded as purged.
// The order of the tenants' turns and the messages that were read ahead are kept.
//
// Between two steps, the caller is allowed to settle and remove jobs, and to change the definition. It must not hand
// out jobs, clean the stream or call [Queue.Stored] until the work is complete, except as [Queue.HasUpperListing] says.
func (q *Queue) TakeIn(now time.Time, list *Listing) (done bool) {
	in := &q.listing
	if in.Listing != list {
		*in = listingProgress{list, q.stagesOf(list)}
	}
	for len(in.stages) > 0 && in.stages[0]() {
		in.stages = in.stages[1:]
	}
	if done = len(in.stages) == 0; done {
		*in = listingProgress{}
		q.commitListing(list)
	}
	q.Due(now)
	return done
}

func (q *Queue) commitListing(list *Listing) {
	if list.upper != nil {
		q.commitUpperListing(list)
		return
	}
	q.backlog.CommitListing()
	q.sinceListing = nil
}

// Begin loads the stream's message counts into the queue in a single call, by running all steps of [Queue.TakeIn].
func (q *Queue) Begin(now time.Time, list *Listing) {
	for done := false; !done; {
		done = q.TakeIn(now, list)
	}
}

// stagesOf returns the stages that load the given message counts into the queue, in the order in which TakeIn runs
// them.
func (q *Queue) stagesOf(list *Listing) []func() bool {
	stages := []func() bool{
		q.loadJobs,
		func() bool { return q.finishBelow(list.first) },
		func() bool { return q.locks.dropLostBelow(list.first) },
		func() bool { return q.openListing(list) },
		q.recountListed(list),
	}
	if list.upper != nil {
		return stages
	}
	// A message moves from a pool to the backlog, to the job table, and then to the finished messages. Scanning them in
	// that order cannot miss a message that moves between two steps.
	return append(stages,
		q.recountUnlisted(list, q.pooled.subjects),
		q.recountUnlisted(list, func() nextSubject { return q.waitingSubjects().Next }),
		q.recountUnlisted(list, func() nextSubject { return q.jobs.Subjects().Next }),
		q.recountUnlisted(list, func() nextSubject { return q.state.Remains.Subjects().Next }),
	)
}

// finishBelow ends the jobs in the job table that the stream no longer has, because they precede its first sequence. It
// records them as purged. Each call handles one batch, and returns true if none is left.
func (q *Queue) finishBelow(first uint64) bool {
	left := maxPerStep
	for _, state := range []jobs.State{jobs.Running, jobs.Revoking, jobs.Ready, jobs.BackingOff, jobs.GivenUp} {
		for j := range q.jobs.Ascend(state, 0) {
			if j.Seq >= first || left == 0 {
				break
			}
			if !q.state.Finished.Has(j.Seq) { // a cancelled job is already finished, and only holds its slot
				q.finish(j.Seq, journal.Purged)
				left--
			}
		}
	}
	return left > 0
}

// openListing prepares the backlog for new message counts from the stream. It also records that all messages before the
// stream's first sequence are finished and deleted. Call it repeatedly until it returns true.
func (q *Queue) openListing(list *Listing) bool {
	q.state.Finished.Raise(list.first)
	q.removedUpTo = max(q.removedUpTo, list.first)
	q.sinceListing.dropUpTo(list.last)
	q.backlog.BeginListing(q.state.Finished.Floor(), list.last, q.state.Begins)
	return q.state.Remains.Drop(list.first)
}

// recountListed returns the stage of TakeIn that corrects the queue's job count for each subject in the given listing.
// Each call of the stage handles one batch of subjects.
func (q *Queue) recountListed(list *Listing) func() bool {
	subjects := list.subjects
	return func() bool {
		n := min(len(subjects), maxPerStep)
		for _, subject := range subjects[:n] {
			q.recountSubject(subject, list.counts[subject])
		}
		subjects = subjects[n:]
		return len(subjects) == 0
	}
}

// nextSubject is a cursor over subjects. ok is false at the end.
type nextSubject = func() (subject string, ok bool)

// recountUnlisted returns a stage of TakeIn that corrects the job counts of subjects that have disappeared from the
// stream. These are the subjects that the queue still has on record, but that the given listing lacks. The "known"
// callback returns a cursor over the subjects to check.
func (q *Queue) recountUnlisted(list *Listing, known func() nextSubject) func() bool {
	var cursor nextSubject
	return func() (complete bool) {
		if cursor == nil {
			cursor = known()
		}
		var unlisted []string
		for i := 0; i < maxPerStep && !complete; i++ {
			subject, ok := cursor()
			if complete = !ok; ok && list.counts[subject] == 0 {
				unlisted = append(unlisted, subject)
			}
		}
		slices.Sort(unlisted)
		for _, subject := range unlisted {
			q.recountSubject(subject, 0)
		}
		return complete
	}
}

// recountSubject corrects the number of jobs that wait in the backlog on a subject. That number is the subject's
// message count in the stream, minus its jobs in the job table and its finished messages.
//
// The correction is safe at any step of [Queue.TakeIn], and can be repeated, because a job that changes state only
// moves from one of those counts to another.
//
// There is one exception: a message that is newer than the stream's count, and is removed before its notification
// arrives. Such a message leaves the number one too low, until the leader notices the difference and fetches the
// stream's counts again.
func (q *Queue) recountSubject(subject string, stored int) {
	stored += q.sinceListing.on(subject)
	waiting := stored - q.jobs.StoredOn(subject) - q.state.Remains.On(subject)
	if q.poolListed(subject, stored, waiting) {
		return
	}
	l := q.lineOf(subject)
	change := waiting - q.freshOn(subject)
	q.addWaiting(subject, change)
	q.backlog.Recount(l, change, stored > 0)
}

// freshOn counts the jobs on a subject that were never handed out.
func (q *Queue) freshOn(subject string) int {
	if !q.keyed {
		return q.waiting.bySubject[subject]
	}
	if l := q.backlog.Subject(subject); l != nil {
		return l.Waiting()
	}
	if e, ok := q.pooled.lookUp(AddressOf(&q.def, subject).Key, subject); ok {
		return int(e.waiting)
	}
	return 0
}

// HasListing reports whether the queue's message counts are valid. They are valid if a [Listing] was fully loaded under
// the current definition, and no other is being loaded. While the result is false, the caller must not hand out or
// evict jobs.
func (q *Queue) HasListing() bool { return q.backlog.Listed() }
