package queue

import (
	"cmp"
	"math"
	"time"

	"github.com/fairlead/fairlead/agent/internal/backlog"
	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/fairshare"
)

// Numbers are the figures of a queue that its status shows.
type Numbers struct {
	Levels []LevelNumbers `json:"levels"`
	Keys   []KeyNumbers   `json:"keys"`  // those with the most messages first
	Total  int            `json:"total"` // keys that have messages
	Held   []Held         `json:"held,omitempty"`
	Odd    int            `json:"odd"`   // messages on subjects that no publisher of Fairlead's writes
	Bytes  uint64         `json:"bytes"` // of the stream

	// An older leader leaves out the rest, and Usage is nil.
	Usage      *Usage       `json:"usage,omitempty"`
	Busiest    []KeyNumbers `json:"busiest,omitempty"` // those with the most recent worker time first
	Suggestion string       `json:"suggestion,omitempty"`
	Lost       uint64       `json:"lost,omitempty"` // jobs that have left the stream without ending; see [journal.Losses.Recent]
	// OldestRunnable is when the oldest job that could start now was stored, if that is known.
	OldestRunnable time.Time `json:"oldest_runnable,omitzero"`
}

// LevelNumbers are those of a level.
type LevelNumbers struct {
	Waiting  int       `json:"waiting"`
	InFlight int       `json:"in_flight"`
	Later    int       `json:"later"`              // wait to be tried again
	Oldest   time.Time `json:"oldest,omitzero"`    // when the first one that waits was stored, if that is known
	Runnable int       `json:"runnable,omitempty"` // could start now, given enough workers
	Usage    *Usage    `json:"usage,omitempty"`
}

// KeyNumbers are those of a tenant.
type KeyNumbers struct {
	Key      string `json:"key"`
	Waiting  int    `json:"waiting"`
	InFlight int    `json:"in_flight"`
	Later    int    `json:"later"`
	Plan     string `json:"plan,omitempty"`
	Runnable int    `json:"runnable,omitempty"`
	Usage    *Usage `json:"usage,omitempty"`

	Weight   fairshare.Weight `json:"weight,omitempty"` // that its messages carry; 0: none
	CostLeft *int64           `json:"cost_left,omitempty"`
}

// busiestKeys bounds Numbers.Busiest.
const busiestKeys = 32

// Numbers returns the queue's figures with at most so many tenants, from what the leader has in memory. The ages come from
// [Queue.Oldest] and [Queue.OldestRunnable].
func (q *Queue) Numbers(now time.Time, keys int) *Numbers {
	n := &Numbers{Held: q.HeldBack(now, max(keys, 1)), Odd: max(q.waiting.odd, 0)}
	n.Usage, n.Suggestion = q.usage.queue.read(q.at), q.suggestion()
	capacity, runnable := q.startable(), 0
	for level := range q.def.Levels {
		if limits := &q.def.Limits; level == 1 && limits.Headroom > 0 {
			capacity = min(capacity, limits.InFlight-limits.Headroom-q.jobs.InFlight())
		}
		counts := q.jobs.Level(level)
		l := LevelNumbers{Waiting: q.waitingIn(level), InFlight: counts.InFlight(), Later: countLater(counts), Usage: q.usage.levels[level].read(q.at)}
		l.Runnable = max(min(q.totals.runnable[level], capacity-runnable), 0)
		runnable += l.Runnable
		n.Levels = append(n.Levels, l)
	}
	var largest []string
	largest, n.Total = q.largestKeys(keys)
	for _, key := range largest {
		n.Keys = append(n.Keys, q.keyNumbers(key, runnable))
	}
	for _, m := range q.usage.busiest(q.at, min(keys, busiestKeys)) {
		n.Busiest = append(n.Busiest, q.keyNumbers(m.key, runnable))
	}
	return n
}

// startable returns how many jobs the limits of the whole queue let start now, at most.
func (q *Queue) startable() int {
	n := q.accounts.bucket.capToBurst(math.MaxInt)
	switch {
	case q.paused || !q.hasCapacity():
		return 0
	case q.def.SingleActiveConsumer:
		return 1
	case q.def.Limits.InFlight > 0:
		return min(n, q.def.Limits.InFlight-q.jobs.InFlight())
	}
	return n
}

// OldestRunnable is like [Queue.Oldest] for the jobs of all levels that no limit of their tenant holds.
func (q *Queue) OldestRunnable() (at time.Time, r Read, known bool) {
	q.recount()
	if q.totals.byAge.Len() == 0 {
		return at, r, true
	}
	t := q.totals.byAge.tenants[0]
	seq := uint64(math.MaxInt64 - t.ranks[ageRanking].score)
	for _, s := range t.shares {
		if !s.awake || s.order != seq {
			continue
		}
		if m, l := q.firstMessage(s); m != nil {
			return m.Stored, r, true
		} else if l != nil {
			return at, Read{Filter: l.Name, From: seq, Max: 1}, false
		}
	}
	return at, Read{From: seq, Max: 1}, false // it came back
}

// Oldest returns when the first waiting message of a level was stored, or which read tells that.
func (q *Queue) Oldest(level int) (at time.Time, r Read, known bool) {
	var first *backlog.Line // nil: the first message came back, or is blocked
	least := min(cmp.Or(q.jobs.First(level, jobs.Ready), math.MaxUint64), cmp.Or(q.backlog.NextAside(level, 0), math.MaxUint64))
	for _, c := range q.backlog.Classes() {
		if l, bound := c.First(); c.Level == level && l != nil && bound < least {
			first, least = l, bound
		}
	}
	switch {
	case least == math.MaxUint64:
		return at, r, true
	case first == nil:
		return at, Read{From: least, Max: 1}, false
	case first.Buffered() > 0:
		return messageOf(first.Head()).Stored, r, true
	}
	return at, Read{Filter: first.Class.Filter, From: least, Max: 1}, false
}

// Unfinished returns the reads that find the unfinished messages of a level. With a key they find those of that tenant, and others where
// tenants are not told apart.
func (q *Queue) Unfinished(level int, key *string) (reads []Read) {
	if key != nil && q.keyed {
		if s := q.shares[shareKey{level, *key}]; s != nil {
			for _, l := range s.lines {
				reads = append(reads, Read{Filter: l.Name, From: q.cleaner.unfinishedBound(l.Class)})
			}
		}
		return reads
	}
	for _, c := range q.backlog.Classes() {
		if c.Level == level {
			reads = append(reads, Read{Filter: c.Filter, From: q.cleaner.unfinishedBound(c)})
		}
	}
	return reads
}
