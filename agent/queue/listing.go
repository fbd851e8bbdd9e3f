package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/internal/mapcursor"
	"github.com/fairlead/fairlead/agent/journal"
)

// Listing is how many messages a stream has on each subject, finished and running ones included. Make one with [NewListing].
type Listing struct {
	first, last uint64
	counts      map[string]int
	subjects    []string // sorted
}

// NewListing prepares the listing of a stream with these ends. It sorts the subjects, so a leader calls it beside its goroutine.
func NewListing(first, last uint64, counts map[string]int) *Listing {
	return &Listing{first: first, last: last, counts: counts, subjects: slices.Sorted(maps.Keys(counts))}
}

// Subjects returns the subjects in order. Do not change the slice.
func (l *Listing) Subjects() []string { return l.subjects }

// listingProgress is how far a listing has been taken in. Each stage does a bounded amount of work, and reports whether it is complete.
type listingProgress struct {
	*Listing
	stages []func() (complete bool)
}

// TakeIn does one step of replacing the queue's counts with those of a listing, and reports whether it was the last one. What an
// operator has removed counts as purged. Shares and read-ahead survive a listing.
//
// Between two steps, jobs may be settled and removed, and the definition may change. Takes, cleaning and [Queue.Stored] have to wait.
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
		q.backlog.Commit()
	}
	q.Due(now)
	return done
}

// Begin takes in a listing all at once.
func (q *Queue) Begin(now time.Time, list *Listing) {
	for done := false; !done; {
		done = q.TakeIn(now, list)
	}
}

func (q *Queue) stagesOf(list *Listing) []func() bool {
	return []func() bool{
		q.loadJobs,
		func() bool { return q.finishBelow(list.first) },
		func() bool { return q.locks.dropLostBelow(list.first) },
		func() bool { return q.openListing(list) },
		q.recountListed(list),
		// In the order in which a message passes through them, so that none slips by.
		q.recountUnlisted(list, q.waitingSubjects),
		q.recountUnlisted(list, q.jobs.Subjects),
		q.recountUnlisted(list, q.state.Remains.Subjects),
	}
}

// finishBelow finishes some of the jobs that the stream no longer has, and reports whether those were all.
func (q *Queue) finishBelow(first uint64) bool {
	left := maxPerStep
	for _, state := range []jobs.State{jobs.Running, jobs.Revoking, jobs.Ready, jobs.BackingOff, jobs.GivenUp} {
		for j := range q.jobs.Ascend(state, 0) {
			if j.Seq >= first || left == 0 {
				break
			}
			if !q.state.Finished.Has(j.Seq) { // a cancelled one only holds its slot
				q.finish(j.Seq, journal.Purged)
				left--
			}
		}
	}
	return left > 0
}

// openListing forgets the messages below the stream's first one.
func (q *Queue) openListing(list *Listing) bool {
	q.state.Finished.Raise(list.first)
	q.removedUpTo = max(q.removedUpTo, list.first)
	q.backlog.Open(q.state.Finished.Floor(), list.last, q.state.Begins)
	return q.state.Remains.Drop(list.first)
}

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

// recountUnlisted returns the stage that finds subjects of which the queue knows messages, and the stream has none.
func (q *Queue) recountUnlisted(list *Listing, known func() *mapcursor.Cursor[string]) func() bool {
	var cursor *mapcursor.Cursor[string]
	return func() (complete bool) {
		if cursor == nil {
			cursor = known()
		}
		var unlisted []string
		for i := 0; i < maxPerStep && !complete; i++ {
			subject, ok := cursor.Next()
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

// recountSubject derives how many messages of a subject wait from how many are stored. Whatever becomes of them during a listing only
// moves them between the terms of that sum, so a subject can be recounted at any step, and more than once. Only a message that is
// newer than the listing and is removed before its notice leaves the count one short, until the leader notices and lists again.
func (q *Queue) recountSubject(subject string, stored int) {
	l := q.lineOf(subject)
	change := stored - q.jobs.StoredOn(subject) - q.state.Remains.On(subject) - q.freshOn(subject)
	q.addWaiting(subject, change)
	q.backlog.Recount(l, change, stored > 0)
}

// freshOn counts the messages of a subject that were never handed out.
func (q *Queue) freshOn(subject string) int {
	if !q.keyed {
		return q.waiting.bySubject[subject]
	}
	if l := q.backlog.Line(subject); l != nil {
		return l.Waiting()
	}
	return 0
}

// HasListing reports whether a listing was completed under the present definition, and no other one is replacing its counts. Otherwise
// nothing may be taken or evicted.
func (q *Queue) HasListing() bool { return q.backlog.Listed() }
