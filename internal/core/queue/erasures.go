package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

const (
	// erasureRetention is how long a tenant's erasure is remembered beyond the dedup_window and the history's max_age.
	// Each new leader repeats the erasure's removals until this long after the dedup_window.
	erasureRetention = 24 * time.Hour
)

// erasures tracks the finished messages of erased tenants that the cleaner still has to remove.
type erasures struct {
	unclassified []string          // tenants whose finished messages have yet to be looked for
	removable    []erasedRun       // tenants with messages that can be removed now
	deferred     []deferredErasure // tenants with a message that must stay for deduplication
	scrub        bool              // the journal may still have records of an erased tenant

	begunUntil journal.Instant // the latest Account.Erasing
	overwrote  bool            // the last removal overwrote messages, so regular cleaning goes next
}

// erasedRun identifies messages to remove for an erased tenant: all of the tenant's finished messages up to and
// including the sequence upTo.
type erasedRun struct {
	key  string
	upTo uint64
}

// deferredErasure names an erased tenant whose remaining messages cannot be removed yet, and records when the tenant
// was erased. The messages are removed one dedup_window after that time.
type deferredErasure struct {
	key string
	at  journal.Instant
}

// resumeErasures schedules the removal of messages for all tenants that were erased under previous leaders, because
// those leaders might not have completed the removal.
func (c *cleaner) resumeErasures(now journal.Instant) {
	for _, key := range slices.Sorted(maps.Keys(c.state.Ledger.Tenants)) {
		a := c.accounts.get(key)
		c.erasures.begunUntil = max(c.erasures.begunUntil, a.Erasing)
		if a.Erased != 0 {
			c.resumeErasure(key, a.Erased, now)
		}
	}
}

// resumeErasure schedules the removal of an erased tenant's finished messages, and of the old journal records that
// might mention the tenant. The "erased" argument is the time of the erasure. Nothing is scheduled if the erasure is
// older than dedup_window plus erasureRetention.
func (c *cleaner) resumeErasure(key string, erased, now journal.Instant) {
	if now.Sub(erased) < c.def.DedupWindow+erasureRetention {
		c.erasures.unclassified, c.erasures.scrub = append(c.erasures.unclassified, key), true
	}
}

// chooseErased returns an operation that removes the next batch of an erased tenant's messages, or the zero Op if none
// can be removed.
//
// Messages that must be overwritten on disk are deleted individually. If needsSpace is true, the stream needs their
// space now, so they are treated like the other messages instead.
//
// For the other messages, chooseErased first purges each large subject as far as is safe, provided that mayPurge is
// true. It then deletes the rest individually, at most maxSingles at a time.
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

// classifyErased determines which finished messages of erased tenants can be removed now, and which must wait. It
// handles all tenants in one scan, because a new leader inherits at least a day's erasures, and one scan per tenant
// would block it for seconds.
//
// A message must wait if it is still needed for deduplication. That message and the tenant's later ones stay until one
// dedup_window after the erasure. During that time JetStream still treats the message's id as a duplicate, so a new job
// with that id is stored under a different id. The message has to stay for this, because after a restart JetStream
// knows only the ids of the messages that it still stores.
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

// erasedTenant is the working state for one erased tenant during the scan in classifyErased.
type erasedTenant struct {
	journal.Account
	key      string
	position int // 1-based index in erasures.removable; 0 if not listed
	deferred bool
}

// erasedSubjects finds the subjects on which the given erased tenants still have finished messages. It returns a map
// from each such subject to its tenant, and the highest sequence that the erasures of those tenants cover.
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
