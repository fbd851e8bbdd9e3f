package queue

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// erasedFor is how long an erasure is remembered beyond the history's max_age. A new leader repeats its removals for that long.
	erasedFor = 24 * time.Hour
	// searchedErasures is for how many erased tenants the finished messages are searched without a look at their subjects.
	searchedErasures = 4
	// noPlan overwrites the plan that a tenant's publisher has named. No plan can have this name.
	noPlan = "(none)"
)

// erasures is the work that erased tenants leave behind.
type erasures struct {
	stored []string // tenants whose finished messages may still be in the stream
	sifted bool     // stored has only tenants that had some
	scrub  bool     // the journal may have records of one
}

func (e *erasures) resume(key string, age time.Duration) {
	if age < erasedFor && !slices.Contains(e.stored, key) {
		e.stored, e.sifted, e.scrub = append(e.stored, key), false, true
	}
}

// GivenUpOf returns a tenant's jobs that are about to become dead letters.
func (q *Queue) GivenUpOf(key string) (seqs []uint64) {
	for j := range q.Jobs().Ascend(jobs.GivenUp, 0) {
		if q.keyOf(shareOfJob(j), j.Subject) == key {
			seqs = append(seqs, j.Seq)
		}
	}
	return seqs
}

// Erase forgets a tenant whose jobs up to a sequence have been cancelled: its account, the plan that it has named and its figures. From
// now on, its jobs that have ended so far are [Queue.Erased], their ids are free, and [Queue.Clean] removes their messages first.
func (q *Queue) Erase(now time.Time, key string, upTo uint64) {
	q.advance(now)
	q.rewrite(key, journal.Account{Erased: q.wall(), ErasedTo: upTo})
	if had, named := q.state.Plans[key]; named && had.Seq <= upTo {
		q.setPlan(key, journal.Named{Plan: noPlan, Seq: upTo, At: q.wall()})
	}
	q.usage.forget(key)
	q.erasures.resume(key, 0)
	q.erasures.scrub = true
}

// Erased reports whether a tenant was erased after a job of it had ended.
func (q *Queue) Erased(key string, ended time.Time) bool {
	at := q.accountOf(key).Erased
	return at != 0 && journal.InstantOf(ended) <= at
}

// TakeScrub reports whether a tenant was erased since the last call. The journal should then give up its older records.
func (q *Queue) TakeScrub() bool {
	scrub := q.erasures.scrub
	q.erasures.scrub = false
	return scrub
}

// erasedUntil returns how long an account must remember an erasure; 0 if it has none.
func (q *Queue) erasedUntil(a *journal.Account) journal.Instant {
	if a.Erased == 0 {
		return 0
	}
	until := a.Erased.Add(erasedFor)
	if q.def.History != nil {
		until = until.Add(q.def.History.MaxAge)
	}
	return until
}

// cleanErased chooses messages of an erased tenant to remove: a subject as far as it can go with one purge, and then single ones.
func (q *Queue) cleanErased(batch int) journal.Op {
	q.siftErased()
	for e := &q.erasures; len(e.stored) > 0; e.stored = e.stored[1:] {
		key, upTo := e.stored[0], q.accountOf(e.stored[0]).ErasedTo
		var singles []uint64
		theirs := map[string]bool{}
		for seq, m := range q.state.Remains.All() {
			if seq > upTo || len(singles) == batch {
				break
			}
			is, known := theirs[m.Line]
			if !known {
				is = AddressOf(&q.def, m.Line).Key == key
				theirs[m.Line] = is
			}
			if is && !known && q.state.Remains.On(m.Line) >= purgeWorth {
				if below := min(q.subjectCleared(&swath{filter: m.Line, class: new(swath)}), upTo+1); below > seq {
					return journal.Op{Kind: journal.Clean, Seq: below, Line: m.Line}
				}
			}
			if is {
				singles = append(singles, seq)
			}
		}
		if len(singles) > 0 {
			return journal.Op{Kind: journal.Clean, Seqs: singles}
		}
	}
	return journal.Op{}
}

// siftErased drops the erased tenants that have no messages, if there are several. A new leader begins with all of a day, and to search
// the finished messages for each would hold it up for seconds.
func (q *Queue) siftErased() {
	e := &q.erasures
	if e.sifted || len(e.stored) <= searchedErasures {
		return
	}
	left := map[string]bool{}
	for _, key := range e.stored {
		left[key] = false
	}
	subjects := q.state.Remains.Subjects()
	for line, ok := subjects.Next(); ok; line, ok = subjects.Next() {
		key := AddressOf(&q.def, line).Key
		if _, erased := left[key]; erased {
			left[key] = true
		}
	}
	e.stored, e.sifted = slices.DeleteFunc(e.stored, func(key string) bool { return !left[key] }), true
}
