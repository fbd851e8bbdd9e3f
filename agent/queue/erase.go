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
	// noPlan overwrites the plan that a tenant's publisher has named. No plan can have this name.
	noPlan = "(none)"
)

// erasures is the work that erased tenants leave behind.
type erasures struct {
	unsifted []string      // tenants whose finished messages may still be in the stream
	stored   []erasedRun   // those that have some which can go
	held     []heldErasure // those that have one which stays for its id
	scrub    bool          // the journal may have records of one

	begunUntil journal.Instant // the latest Account.Erasing
	overwrote  bool            // the last removal overwrote messages, so the usual cleaning has its turn now
}

// erasedRun is a tenant's finished messages up to a sequence.
type erasedRun struct {
	key  string
	upTo uint64
}

type heldErasure struct {
	key string
	at  journal.Instant
}

// resumeErasure has what is left of a tenant removed, unless its erasure is long past.
func (q *Queue) resumeErasure(key string, at journal.Instant) {
	if q.wall().Sub(at) < q.def.DedupWindow+erasedFor {
		q.erasures.unsifted, q.erasures.scrub = append(q.erasures.unsifted, key), true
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
// now on, its jobs that have ended so far are [Queue.Erased], their ids are free, and [Queue.Clean] removes their messages as soon as it may.
func (q *Queue) Erase(now time.Time, key string, upTo uint64) {
	q.advance(now)
	q.rewrite(key, journal.Account{Erased: q.wall(), ErasedTo: upTo, Overwrite: q.accountOf(key).Overwrite})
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
		return a.Erasing
	}
	until := a.Erased.Add(q.def.DedupWindow + erasedFor)
	if q.def.History != nil {
		until = until.Add(q.def.History.MaxAge)
	}
	return max(until, a.Erasing)
}

// cleanErased chooses messages of an erased tenant to remove. Those that are to be overwritten go singly, unless the stream needs their
// room now. Of the others, a subject goes as far as it can with one purge, and then single ones.
func (q *Queue) cleanErased(needsRoom, mayPurge bool, mostSingles int) journal.Op {
	for e := &q.erasures; len(e.stored) > 0; e.stored = e.stored[1:] {
		key := e.stored[0].key
		upTo := min(e.stored[0].upTo, q.accountOf(key).ErasedTo)
		overwrite, batch := q.accountOf(key).Overwrite && !needsRoom, mostSingles
		if overwrite {
			batch = min(batch, overwrittenTogether)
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
			if is && !known && mayPurge && !overwrite && q.state.Remains.On(m.Line) >= purgeWorth {
				if below := min(q.subjectCleared(&swath{filter: m.Line, class: new(swath)}), upTo+1); below > seq {
					return journal.Op{Kind: journal.Clean, Seq: below, Line: m.Line}
				}
			}
			if is {
				singles = append(singles, seq)
			}
		}
		if len(singles) > 0 {
			return journal.Op{Kind: journal.Clean, Seqs: singles, Overwrite: overwrite}
		}
	}
	return journal.Op{}
}

// siftErased finds out which messages of erased tenants can go. It looks for all tenants at once: a new leader begins with those of a day
// or more, and to search the finished messages for each would hold it up for seconds.
//
// A tenant's messages stay from the first one that is kept for its id, until a dedup_window after the erasure. JetStream suppresses that
// id meanwhile, so a new job is stored under another; and after a restart, JetStream knows only the ids of the messages that it has.
func (q *Queue) siftErased(now time.Time, kept func(uint64, journal.Remain) bool) {
	e := &q.erasures
	over := func(erased journal.Instant) bool { return journal.InstantOf(now).Sub(erased) >= q.def.DedupWindow }
	e.held = slices.DeleteFunc(e.held, func(h heldErasure) bool {
		if over(h.at) {
			e.unsifted = append(e.unsifted, h.key)
		}
		return over(h.at)
	})
	if len(e.unsifted) == 0 {
		return
	}
	lines, last := q.erasedLines(e.unsifted)
	for seq, m := range q.state.Remains.All() {
		if seq > last {
			break
		}
		switch t := lines[m.Line]; {
		case t == nil || t.held || seq > t.ErasedTo:
		case kept(seq, m) && !over(t.Erased):
			t.held = true
			e.held = append(e.held, heldErasure{t.key, t.Erased})
		case t.place == 0:
			e.stored = append(e.stored, erasedRun{t.key, seq})
			t.place = len(e.stored)
		default:
			e.stored[t.place-1].upTo = seq
		}
	}
	e.unsifted = nil
}

// sifting is an erased tenant during [Queue.siftErased].
type sifting struct {
	journal.Account
	key   string
	place int // in erasures.stored, from 1; 0: none
	held  bool
}

// erasedLines returns the subjects on which erased tenants have finished messages, and the last sequence that can be one of them.
func (q *Queue) erasedLines(keys []string) (lines map[string]*sifting, last uint64) {
	tenants := make(map[string]*sifting, len(keys))
	for _, key := range keys {
		tenants[key] = &sifting{Account: q.accountOf(key), key: key}
	}
	lines = map[string]*sifting{}
	subjects := q.state.Remains.Subjects()
	for line, ok := subjects.Next(); ok; line, ok = subjects.Next() {
		if t := tenants[AddressOf(&q.def, line).Key]; t != nil {
			lines[line], last = t, max(last, t.ErasedTo)
		}
	}
	return lines, last
}
