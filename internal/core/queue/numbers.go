package queue

import (
	"cmp"
	"math"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/backlog"
	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/jobs"
)

// Numbers holds the statistics that a queue's status report shows.
type Numbers struct {
	Levels     []LevelNumbers `json:"levels"`
	Keys       []KeyNumbers   `json:"keys"`  // the tenants with the most jobs, largest first
	Total      int            `json:"total"` // the number of tenants that have jobs
	Held       []Held         `json:"held,omitempty"`
	Odd        int            `json:"odd"`   // waiting jobs on subjects that no Fairlead publisher writes
	Bytes      uint64         `json:"bytes"` // the size of the stream
	Usage      *Usage         `json:"usage,omitempty"`
	Busiest    []KeyNumbers   `json:"busiest,omitempty"` // the tenants with the most recent worker time, busiest first
	Kinds      []api.KindStat `json:"kinds,omitempty"`
	Suggestion string         `json:"suggestion,omitempty"`
	Lost       uint64         `json:"lost,omitempty"` // jobs that left the stream without ending; see [journal.Losses.Recent]
	// MemoryNeeded is the memory limit that the leader should have, in bytes. It is 0 unless memory is short.
	MemoryNeeded int64 `json:"memory_needed,omitempty"`
	// StoppedBy and DeadDropped become the fields of [api.QueueStatus] with the same names.
	StoppedBy   []api.Store `json:"stopped_by,omitempty"`
	DeadDropped uint64      `json:"dead_dropped,omitempty"`
	// FailedWaiting is the number of failed jobs whose dead letter could not be stored yet. The leader sets it.
	FailedWaiting int `json:"failed_waiting,omitempty"`
	// OldestRunnable is when the oldest job that could start now was stored, if that is known.
	OldestRunnable time.Time `json:"oldest_runnable,omitzero"`
}

// LevelNumbers are the status figures of one priority level.
type LevelNumbers struct {
	Waiting  int       `json:"waiting"`
	InFlight int       `json:"in_flight"`
	Later    int       `json:"later"`              // jobs that back off, or are about to become dead letters
	Paused   int       `json:"paused,omitempty"`   // how many of the Later jobs have paused between their steps
	Oldest   time.Time `json:"oldest,omitzero"`    // when the oldest waiting job was stored, if that is known
	Runnable int       `json:"runnable,omitempty"` // jobs that could start now, given enough workers
	Usage    *Usage    `json:"usage,omitempty"`
}

// KeyNumbers are the status figures of one tenant.
type KeyNumbers struct {
	Key      string `json:"key"`
	Waiting  int    `json:"waiting"`
	InFlight int    `json:"in_flight"`
	Later    int    `json:"later"`
	Paused   int    `json:"paused,omitempty"` // as in [LevelNumbers]
	Plan     string `json:"plan,omitempty"`
	Runnable int    `json:"runnable,omitempty"`
	Usage    *Usage `json:"usage,omitempty"`

	Weight   fairshare.Weight `json:"weight,omitempty"` // the weight that its messages carry; 0 if none
	CostLeft *int64           `json:"cost_left,omitempty"`
}

// busiestKeys is the maximum length of Numbers.Busiest.
const busiestKeys = 32

// Numbers returns the queue's status figures from the leader's memory. The keys argument caps the number of tenants
// that it lists. The stored times of the oldest jobs are left unset, because finding them can require a read from the
// stream. Get them from [Queue.Oldest] and [Queue.OldestRunnable].
func (q *Queue) Numbers(now time.Time, keys int) *Numbers {
	n := &Numbers{Held: q.HeldBack(now, max(keys, 1)), Odd: max(q.waiting.odd, 0)}
	n.Usage, n.Suggestion = q.usage.queue.read(q.at), q.suggestion(false)
	n.Kinds, n.StoppedBy = q.kindStats(), q.stoppedBy()
	capacity, runnable := q.startable(), 0
	for level := range q.def.Levels {
		if limits := &q.def.Limits; level == 1 && limits.Headroom > 0 {
			capacity = min(capacity, limits.InFlight-limits.Headroom-q.jobs.InFlight())
		}
		counts := q.jobs.Level(level)
		l := LevelNumbers{Waiting: q.waitingIn(level), InFlight: counts.InFlight(), Later: countLater(counts), Usage: q.usage.levels[level].read(q.at)}
		l.Paused = q.pausedJobs.byLevel[level]
		l.Runnable = max(min(q.runnableIn(level), capacity-runnable), 0)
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

// startable returns an upper bound on the number of jobs that the queue-wide limits allow to start now.
func (q *Queue) startable() int {
	n := q.accounts.bucket.capToBurst(math.MaxInt)
	if required := q.requiredByQueue(); required != holds.NotExempt {
		n = q.jobs.CountExempt(required)
	}
	switch {
	case !q.hasCapacity():
		return 0
	case q.def.SingleActiveConsumer:
		return 1
	case q.def.Limits.InFlight > 0:
		return min(n, q.def.Limits.InFlight-q.jobs.InFlight())
	}
	return n
}

// OldestRunnable returns the time at which the oldest runnable job was stored, or the zero time if there is none. A job
// is runnable if it is waiting, at any priority level, and no limit of its tenant holds it back. If that job is not in
// memory, the "known" result is false, and the caller can fetch the job with the returned [Read].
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
	return at, Read{From: seq, Max: 1}, false // the job is not in the backlog, so read it by its sequence
}

// Oldest returns the time at which the oldest waiting job of a priority level was stored, or the zero time if no job
// waits. If that job is not in memory, the "known" result is false, and the caller can fetch the job with the returned
// [Read].
func (q *Queue) Oldest(level int) (at time.Time, r Read, known bool) {
	first, least := q.oldestInBacklog(level)
	// The oldest job can also be a returned job, or be blocked on a lock.
	if other := min(cmp.Or(q.jobs.First(level, jobs.Ready), math.MaxUint64), cmp.Or(q.backlog.NextAside(level, 0), math.MaxUint64)); other <= least {
		first, least = nil, other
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

// oldestInBacklog returns the subject that holds the oldest job of a level's backlog, and the lowest sequence that this
// job can have. Without such a job, it returns nil and the highest possible sequence.
func (q *Queue) oldestInBacklog(level int) (first *backlog.Subject, least uint64) {
	least = math.MaxUint64
	for _, c := range q.backlog.Classes() {
		if l, bound := c.First(); c.Level == level && l != nil && bound < least {
			first, least = l, bound
		}
	}
	return first, least
}

// Unfinished returns stream read requests that together cover all unfinished jobs of a priority level. If key is not
// nil, the requests cover only that tenant's jobs. The exception is a queue that does not track tenants separately,
// where they always cover the jobs of all tenants.
func (q *Queue) Unfinished(level int, key *string) (reads []Read) {
	if key != nil && q.keyed {
		q.unpool(*key)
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
