package queue

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/core/container/timers"
	"github.com/fairlead/fairlead/agent/internal/core/jobs"
	"github.com/fairlead/fairlead/agent/internal/core/storage"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// A job's dead letter, steps and retries cannot be refused without harming the job. So a tenant at its share of those
// stores starts fewer new jobs instead. The queue counts the retrying jobs itself, and agents report on the streams.
const (
	// slowStartInterval is the least time between two new starts of a tenant at its share. Starting none would keep a
	// parent from ever getting its children.
	slowStartInterval = time.Second
	// reportLife is how long an agent's report counts unless it is repeated.
	reportLife         = 5 * time.Second
	defaultMaxRetrying = 250_000
	// journalBytesPerJob is what a retrying job can take in the journal: an entry in each of two snapshots, and as much in
	// the records between them.
	journalBytesPerJob = 3 * 280
	// lastAttemptDelay is the least time for which a last attempt is put off; see Queue.lastAttemptAt.
	lastAttemptDelay = 5 * time.Second
	maxListedAtShare = 8
)

// sharedStores says, for each store, whether it holds starts back, and what an operator can do. The advice is a format
// for the queue and the tenant's key.
var sharedStores = [...]struct {
	name         api.Store
	what, advice string
	holdsStarts  bool
}{
	{api.StoreJobs, "jobs", "Add workers, or raise the queue's limits. fairlead tenant %s %s shows its backlog", false},
	{api.StoreDelayed, "delayed jobs", "Raise storage.delayed_bytes, or run fairlead cancel %s --key %s to cancel all its jobs, including running ones", false},
	{api.StoreDead, "dead letters", "Retry them, run fairlead dead purge %s --key %s, raise storage.dead_letter_bytes, or set dead_letters.max_per_key", true},
	{api.StoreSteps, "steps", "If its jobs do not end, raise storage.step_bytes. Dead letters keep their steps until you run fairlead dead purge %s --key %s", true},
	{api.StoreRetrying, "jobs that sleep or retry", "If they do not end, raise limits.max_retrying and storage.journal_bytes, or run fairlead purge %s --key %s", true},
}

// These constants index sharedStores.
const (
	deadStore     = 2
	retryingStore = 4
)

// storageHolds tracks the tenants that are at their share of a store. It is not journalled, because agents repeat their
// reports.
type storageHolds struct {
	tenants map[string]*storageHold
	reviews timers.Heap[string] // one timer for each tenant
	// journalBytes is the real size limit of the journal's stream; 0 if it has none, or if that is not known yet.
	journalBytes int64
}

type storageHold struct {
	pressures  [len(sharedStores)]storage.Pressure
	reportedAt [len(sharedStores)]journal.Instant
	resting    bool // a new job has started within slowStartInterval
	startedAt  journal.Instant
}

// worst returns the store that holds the tenant's starts back the most, and its pressure. h may be nil.
func (h *storageHold) worst() (store int, pressure storage.Pressure) {
	for i := 0; h != nil && i < len(sharedStores); i++ {
		if sharedStores[i].holdsStarts && h.pressures[i] > pressure {
			store, pressure = i, h.pressures[i]
		}
	}
	return store, pressure
}

// blocksNewJobs reports whether the tenant may start only jobs that have begun. h may be nil.
func (h *storageHold) blocksNewJobs() bool {
	_, pressure := h.worst()
	return pressure >= storage.FarAbove || pressure >= storage.AtShare && h.resting
}

// SetJournalBytes tells the queue the size limit of its journal's stream, or 0 if there is none.
func (q *Queue) SetJournalBytes(limit int64) { q.storage.journalBytes = limit }

// ReportStorage applies an agent's reports about the tenants that hold their share of a stream.
func (q *Queue) ReportStorage(now time.Time, reports []storage.Report) {
	q.advance(now)
	for _, r := range reports {
		for store := range sharedStores {
			if sharedStores[store].name == r.Store {
				q.setPressure(r.Key, store, r.Pressure)
			}
		}
		q.refreshKey(r.Key)
	}
}

func (q *Queue) setPressure(key string, store int, pressure storage.Pressure) {
	h := q.storage.tenants[key]
	if h == nil && pressure > 0 && q.def.FairShare.Storage {
		h = new(storageHold)
		q.storage.tenants[key] = h
		q.storage.reviews.Add(q.now.Add(slowStartInterval), key)
	}
	if h != nil {
		h.pressures[store], h.reportedAt[store] = pressure, q.at
	}
}

func countRetrying(c *jobs.Counts) int { return c.Count(jobs.Ready) + countLater(c) }

// retrying returns the room for jobs that sleep or wait for a retry, and what the tenant holds of it. t may be nil.
func (q *Queue) retrying(t *tenant) (room storage.Store, held api.Amount) {
	room.Used.Count, room.Limit.Count = int64(countRetrying(&q.jobs.Counts)), cmp.Or(q.def.Limits.MaxRetrying, defaultMaxRetrying)
	if size := cmp.Or(q.storage.journalBytes, q.def.Storage.JournalBytes); size > 0 {
		room.Limit.Count = min(room.Limit.Count, size/journalBytesPerJob+1)
	}
	if t != nil {
		held.Count = int64(t.sum(countRetrying))
	}
	return room, held
}

// noteNewStart applies the shares after the tenant has started a new job, and reports whether its next one must wait.
func (q *Queue) noteNewStart(t *tenant) bool {
	if !q.def.FairShare.Storage {
		return false
	}
	room, held := q.retrying(t)
	q.setPressure(t.key, retryingStore, room.PressureOf(held))
	h := q.storage.tenants[t.key]
	if h != nil {
		h.resting, h.startedAt = true, q.at
	}
	return h.blocksNewJobs()
}

// fireStorageReview updates the hold of one tenant whose timer is due, and reports whether there was one.
func (q *Queue) fireStorageReview() bool {
	key, ok := q.storage.reviews.Take(q.now)
	if !ok {
		return false
	}
	h, t, next := q.storage.tenants[key], q.tenants[key], q.at
	room, held := q.retrying(t)
	q.setPressure(key, retryingStore, room.PressureOf(held))
	for store, at := range h.reportedAt {
		if q.at.Sub(at) >= reportLife || !q.def.FairShare.Storage {
			h.pressures[store] = 0
		}
	}
	h.resting = q.at.Sub(h.startedAt) < slowStartInterval
	if h.resting {
		next = h.startedAt
	}
	if slices.Max(h.pressures[:]) == 0 {
		delete(q.storage.tenants, key)
	} else {
		q.storage.reviews.Add(q.timeOf(next.Add(slowStartInterval)), key)
	}
	if t != nil {
		q.refreshTenant(t)
	}
	return true
}

// lastAttemptAt returns the time until which the next attempt of the share's job seq must wait, or 0. Many jobs can
// fail once before the first of them dies, so holding back new jobs alone would not protect the dead letters. A job goes
// on if others wait for its lock. The delay grows with the jobs, which keeps their records few.
func (q *Queue) lastAttemptAt(s *share, seq uint64) journal.Instant {
	if h := q.storage.tenants[s.key]; h == nil || h.pressures[deadStore] < storage.FarAbove || q.locks.table.UseOf(q.state.Locks[seq]).Blocked > 0 {
		return 0
	}
	if b := q.state.Back[seq]; b.Past.Pause.Protects() || q.retry.finalReason(b.Attempt+1, b.Past) == "" {
		return 0
	}
	return q.at.Add(lastAttemptDelay + time.Duration(s.jobs.Len())*time.Millisecond)
}

// explainShare says what a tenant's pressure in a store means, and what to do about it.
func (q *Queue) explainShare(key string, store int, pressure storage.Pressure) string {
	s, effect := &sharedStores[store], "its publishes are refused"
	switch {
	case s.holdsStarts && pressure >= storage.FarAbove:
		effect = "it starts no new job"
	case s.holdsStarts:
		effect = "it starts one new job a second"
	case s.name == api.StoreJobs && q.def.Limits.Overflow == config.OverflowRing:
		effect = "its new jobs evict its older ones"
	}
	quoted := "'" + strings.ReplaceAll(key, "'", `'\''`) + "'" // an operator may paste the command into a shell
	return fmt.Sprintf("holds its share of the storage for %s, so %s. ", s.what, effect) + fmt.Sprintf(s.advice, q.def.Name, quoted)
}

// storageHeld returns the status entry for a tenant whose starts its share holds back, or nil.
func (q *Queue) storageHeld(key string, waiting int) *Held {
	store, pressure := q.storage.tenants[key].worst()
	if pressure == 0 {
		return nil
	}
	return explain(Held{Key: &key, Waiting: waiting, Because: api.HeldByStorage}, "it "+q.explainShare(key, store, pressure))
}

// AtShare lists the first tenants, by key, that are at their share of each store.
func (q *Queue) AtShare() (list []api.AtShare) {
	var listed [len(sharedStores)]int
	for _, key := range slices.Sorted(maps.Keys(q.storage.tenants)) {
		for store, pressure := range q.storage.tenants[key].pressures {
			if pressure > 0 && listed[store] < maxListedAtShare {
				listed[store]++
				says := "tenant " + cmp.Or(key, "(unkeyed)") + " " + q.explainShare(key, store, pressure)
				list = append(list, api.AtShare{Key: key, Store: sharedStores[store].name, Says: says})
			}
		}
	}
	return list
}
