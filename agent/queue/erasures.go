package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// erasureRetention is how long an erasure is remembered beyond the dedup_window and the history's max_age. A new leader repeats its removals for that long.
	erasureRetention = 24 * time.Hour
)

// erasures is the work that erased tenants leave behind.
type erasures struct {
	unclassified []string          // tenants whose finished messages may still be in the stream
	removable    []erasedRun       // those that have some which can go
	deferred     []deferredErasure // those that have one which stays for its id
	scrub        bool              // the journal may have records of one

	begunUntil journal.Instant // the latest Account.Erasing
	overwrote  bool            // the last removal overwrote messages, so the usual cleaning has its turn now
}

// erasedRun is a tenant's finished messages up to a sequence.
type erasedRun struct {
	key  string
	upTo uint64
}

type deferredErasure struct {
	key string
	at  journal.Instant
}

// resumeErasures takes over the erasures of the previous leader.
func (c *cleaner) resumeErasures(now journal.Instant) {
	for _, key := range slices.Sorted(maps.Keys(c.state.Ledger.Tenants)) {
		a := c.accounts.get(key)
		c.erasures.begunUntil = max(c.erasures.begunUntil, a.Erasing)
		if a.Erased != 0 {
			c.resumeErasure(key, a.Erased, now)
		}
	}
}

// resumeErasure has what is left of a tenant removed, unless its erasure is long past.
func (c *cleaner) resumeErasure(key string, erased, now journal.Instant) {
	if now.Sub(erased) < c.def.DedupWindow+erasureRetention {
		c.erasures.unclassified, c.erasures.scrub = append(c.erasures.unclassified, key), true
	}
}

// chooseErased chooses messages of an erased tenant to remove. Those that are to be overwritten go singly, unless the stream needs their
// room now. Of the others, a subject goes as far as it can with one purge, and then single ones.
func (c *cleaner) chooseErased(needsSpace, mayPurge bool, maxSingles int) journal.Op {
	for e := &c.erasures; len(e.removable) > 0; e.removable = e.removable[1:] {
		key := e.removable[0].key
		upTo := min(e.removable[0].upTo, c.accounts.get(key).ErasedTo)
		overwrite, batch := c.accounts.get(key).Overwrite && !needsSpace, maxSingles
		if overwrite {
			batch = min(batch, overwriteBatch)
		}
		var singles []uint64
		theirs := map[string]bool{}
		for seq, m := range c.state.Remains.All() {
			if seq > upTo || len(singles) == batch {
				break
			}
			is, known := theirs[m.Line]
			if !known {
				is = AddressOf(c.def, m.Line).Key == key
				theirs[m.Line] = is
			}
			if is && !known && mayPurge && !overwrite && c.state.Remains.On(m.Line) >= minPurgeCount {
				if below := min(c.finishedBelow(&purgeRange{filter: m.Line, class: new(purgeRange)}), upTo+1); below > seq {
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

// classifyErased finds out which messages of erased tenants can go. It looks for all tenants at once: a new leader begins with those of a day
// or more, and to search the finished messages for each would hold it up for seconds.
//
// A tenant's messages stay from the first one that is kept for its id, until a dedup_window after the erasure. JetStream suppresses that
// id meanwhile, so a new job is stored under another; and after a restart, JetStream knows only the ids of the messages that it has.
func (c *cleaner) classifyErased(now time.Time, kept keepRule) {
	e := &c.erasures
	over := func(erased journal.Instant) bool { return journal.InstantOf(now).Sub(erased) >= c.def.DedupWindow }
	e.deferred = slices.DeleteFunc(e.deferred, func(h deferredErasure) bool {
		if over(h.at) {
			e.unclassified = append(e.unclassified, h.key)
		}
		return over(h.at)
	})
	if len(e.unclassified) == 0 {
		return
	}
	bySubject, last := c.erasedSubjects(e.unclassified)
	for seq, m := range c.state.Remains.All() {
		if seq > last {
			break
		}
		switch t := bySubject[m.Line]; {
		case t == nil || t.deferred || seq > t.ErasedTo:
		case kept(seq, m) && !over(t.Erased):
			t.deferred = true
			e.deferred = append(e.deferred, deferredErasure{t.key, t.Erased})
		case t.position == 0:
			e.removable = append(e.removable, erasedRun{t.key, seq})
			t.position = len(e.removable)
		default:
			e.removable[t.position-1].upTo = seq
		}
	}
	e.unclassified = nil
}

// erasedTenant is an erased tenant during classifyErased.
type erasedTenant struct {
	journal.Account
	key      string
	position int // in erasures.stored, from 1; 0: none
	deferred bool
}

// erasedSubjects returns the subjects on which erased tenants have finished messages, and the last sequence that can be one of them.
func (c *cleaner) erasedSubjects(keys []string) (bySubject map[string]*erasedTenant, last uint64) {
	tenants := make(map[string]*erasedTenant, len(keys))
	for _, key := range keys {
		tenants[key] = &erasedTenant{Account: c.accounts.get(key), key: key}
	}
	bySubject = map[string]*erasedTenant{}
	subjects := c.state.Remains.Subjects()
	for subject, ok := subjects.Next(); ok; subject, ok = subjects.Next() {
		if t := tenants[AddressOf(c.def, subject).Key]; t != nil {
			bySubject[subject], last = t, max(last, t.ErasedTo)
		}
	}
	return bySubject, last
}
