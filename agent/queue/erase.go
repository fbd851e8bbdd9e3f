package queue

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// erasedFor is how long an erasure is remembered beyond the dedup_window and the history's max_age. A new leader repeats its removals for that long.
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
	// held has the tenants whose remaining messages begin with one that stays for its id.
	held []heldErasure
}

type heldErasure struct {
	key string
	at  journal.Instant
}

func (e *erasures) search(key string) {
	if !slices.Contains(e.stored, key) {
		e.stored, e.sifted = append(e.stored, key), false
	}
}

// resumeErasure has what is left of a tenant removed, unless its erasure is long past.
func (q *Queue) resumeErasure(key string, at journal.Instant) {
	if q.wall().Sub(at) < q.def.DedupWindow+erasedFor {
		q.erasures.search(key)
		q.erasures.scrub = true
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
	q.resumeErasure(key, q.wall())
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
	until := a.Erased.Add(q.def.DedupWindow + erasedFor)
	if q.def.History != nil {
		until = until.Add(q.def.History.MaxAge)
	}
	return until
}

// cleanErased chooses messages of an erased tenant to remove: a subject as far as it can go with one purge, and then single ones.
//
// It stops at a message that is kept for its id, until a dedup_window after the erasure. JetStream suppresses that id meanwhile, so a
// new job is stored under another; and after a restart, JetStream knows only the ids of the messages that it has.
func (q *Queue) cleanErased(now time.Time, kept func(uint64, journal.Remain) bool, batch int) journal.Op {
	e := &q.erasures
	over := func(erased journal.Instant) bool { return journal.InstantOf(now).Sub(erased) >= q.def.DedupWindow }
	e.held = slices.DeleteFunc(e.held, func(h heldErasure) bool {
		if over(h.at) {
			e.search(h.key)
		}
		return over(h.at)
	})
	for q.siftErased(); len(e.stored) > 0; e.stored = e.stored[1:] {
		key := e.stored[0]
		a := q.accountOf(key)
		upTo := a.ErasedTo
		if !over(a.Erased) {
			upTo = q.beforeKept(key, upTo, kept)
		}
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
		if upTo < a.ErasedTo {
			e.held = append(e.held, heldErasure{key, a.Erased})
		}
	}
	return journal.Op{}
}

// beforeKept returns the sequence before a tenant's first finished message that is kept, or upTo if that is lower.
func (q *Queue) beforeKept(key string, upTo uint64, kept func(uint64, journal.Remain) bool) uint64 {
	others := map[string]bool{}
	for seq, m := range q.state.Remains.All() {
		switch {
		case seq > upTo:
			return upTo
		case !kept(seq, m) || others[m.Line]:
		case AddressOf(&q.def, m.Line).Key == key:
			return seq - 1
		default:
			others[m.Line] = true
		}
	}
	return upTo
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
