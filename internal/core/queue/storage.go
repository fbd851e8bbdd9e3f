package queue

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/core/timers"
)

// A job's steps and retries cannot be refused without harming the job. So a tenant at its share of those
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
	journalBytesPerJob = jobsDivisor * 280
	// A level is not slowed while it has less than one part in minorLevelDivisor of its tenant's retrying jobs.
	minorLevelDivisor = 10
	maxListedAtShare  = 8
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
	{api.StoreDead, "dead letters", "Retry them, run fairlead dead purge %s --key %s, raise storage.dead_letter_bytes, or set dead_letters: {overflow: ring}", false},
	{api.StoreSteps, "steps", "If its jobs do not end, raise storage.step_bytes, or run fairlead purge %[1]s --key %[2]s. Dead letters keep their steps until you run fairlead dead purge %[1]s --key %[2]s", true},
	{api.StoreRetrying, "jobs that sleep or retry", "If they do not end, raise limits.max_retrying and storage.journal_bytes, or run fairlead purge %s --key %s", true},
	{api.StoreJournal, "the states of jobs", "Raise storage.journal_bytes, or run fairlead purge %[1]s --key %[2]s. If its failed jobs are waiting to become dead letters, run fairlead dead purge %[1]s --key %[2]s", true},
}

// failedJobsAdvice replaces the advice about the store of jobs when workers would not help.
const failedJobsAdvice = "Most of them have failed, and are waiting for capacity in the stream of dead letters. " +
	"Run fairlead dead retry %[1]s --all --key %[2]s or fairlead dead purge %[1]s --key %[2]s, or raise storage.dead_letter_bytes"

// These constants index sharedStores.
const (
	retryingStore = 4
	journalStore  = 5
)

// storageHolds tracks the tenants that are at their share of a store. It is not journalled, because agents repeat their
// reports.
type storageHolds struct {
	tenants map[string]*storageHold
	reviews timers.Heap[string] // one timer for each tenant
	// journalBytes is the real size limit of the journal's stream; 0 if that is not known yet.
	journalBytes  int64
	lacksStepRoom bool // the latest call of OfferRoom has left jobs waiting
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

// holdsStarts reports whether the tenant is at its share of a store that slows or stops new jobs. h may be nil.
func (h *storageHold) holdsStarts() bool {
	_, pressure := h.worst()
	return pressure >= storage.AtShare
}

// slows reports whether the new jobs of one of the tenant's levels start slowly, or not at all. h may be nil.
func (h *storageHold) slows(s *share) bool {
	_, pressure := h.worst()
	if pressure < storage.AtShare {
		return false
	}
	isMinor := countRetrying(&s.jobs.Counts)*minorLevelDivisor < s.tenant.sum(countRetrying)
	return pressure >= storage.Exhausted || !isMinor
}

// blocksNewJobs reports whether one of the tenant's levels may start only jobs that have begun. h may be nil.
func (h *storageHold) blocksNewJobs(s *share) bool {
	_, pressure := h.worst()
	return h.slows(s) && (h.resting || pressure >= storage.Exhausted)
}

// ReportStorage applies an agent's reports about the tenants that hold their share of a stream.
func (q *Queue) ReportStorage(now time.Time, reports []storage.Report) {
	q.advance(now)
	for _, r := range reports {
		if r.Store == api.StoreDead && q.def.DeadLetters.Overflow == config.OverflowRing { // a ring is normally at its share
			continue
		}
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

func countRetrying(c *jobs.Counts) int { return c.Count(jobs.Ready) + c.Count(jobs.BackingOff) }

// retrying returns the room for jobs that sleep or wait for a retry, and what the tenant holds of it. t may be nil.
func (q *Queue) retrying(t *tenant) (room storage.Store, held api.Amount) {
	room.Used.Count, room.Limit.Count = int64(countRetrying(&q.jobs.Counts)), cmp.Or(q.def.Limits.MaxRetrying, defaultMaxRetrying)
	room.Limit.Count = min(room.Limit.Count, q.JournalBytes()/journalBytesPerJob+1)
	if t != nil {
		held.Count = int64(t.sum(countRetrying))
	}
	return room, held
}

// retryingPressure returns a tenant's pressure for the results of [Queue.retrying]. Small tenants are never held back, so
// together they can use up the default limit while the journal has room. That must not stop another tenant.
func (q *Queue) retryingPressure(room storage.Store, held api.Amount) storage.Pressure {
	pressure := room.PressureUnlessSmall(held)
	defaultApplies := q.def.Limits.MaxRetrying == 0 && room.Limit.Count == defaultMaxRetrying
	if defaultApplies && held.Count < defaultMaxRetrying/2 {
		return min(pressure, storage.AtShare)
	}
	return pressure
}

// measurePressures updates the tenant's pressure in the stores that the queue counts itself. t may be nil.
func (q *Queue) measurePressures(key string, t *tenant) {
	room, held := q.retrying(t)
	q.setPressure(key, retryingStore, q.retryingPressure(room, held))
	// Long locks and failed jobs can fill the journal first. That slows nobody, but the tenant stops before the queue must.
	var pressure storage.Pressure
	if room = q.journalRoom(); t != nil && room.IsCrowded() {
		own, all := held.Count+int64(t.sum(countFailed)), int64(len(q.state.Out)+len(q.state.Back))
		if room.PressureUnlessSmall(api.Amount{Bytes: room.Used.Bytes / max(all, 1) * own}) == storage.Exhausted {
			pressure = storage.Exhausted
		}
	}
	q.setPressure(key, journalStore, pressure)
}

func countFailed(c *jobs.Counts) int { return c.Count(jobs.GivenUp) }

// hasMostlyFailedJobs reports whether the tenant's failed jobs outnumber those that workers could still run.
func (t *tenant) hasMostlyFailedJobs() bool {
	return t.sum(countFailed) > t.waiting()+t.sum(countRetrying)
}

// noteNewStart applies the shares after a new job has started, and reports whether its tenant may now be held back.
func (q *Queue) noteNewStart(s *share) bool {
	if !q.def.FairShare.Storage {
		return false
	}
	q.measurePressures(s.key, s.tenant)
	h := q.storage.tenants[s.key]
	if h.slows(s) {
		h.resting, h.startedAt = true, q.at
	}
	return h != nil
}

// fireStorageReview updates the hold of one tenant whose timer is due, and reports whether there was one.
func (q *Queue) fireStorageReview() bool {
	key, ok := q.storage.reviews.Take(q.now)
	if !ok {
		return false
	}
	h, t, next := q.storage.tenants[key], q.tenants[key], q.at
	q.measurePressures(key, t)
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

// explainShare says what a tenant's pressure in a store means, and what to do about it.
func (q *Queue) explainShare(key string, store int, pressure storage.Pressure) string {
	s, effect := &sharedStores[store], "its publishes are refused"
	switch {
	case s.holdsStarts && pressure >= storage.Exhausted:
		effect = "it starts no new job"
	case s.holdsStarts:
		effect = "it starts one new job a second"
	case s.name == api.StoreDead:
		effect = "its failed jobs stay in the queue until capacity is free"
	case s.name == api.StoreJobs && q.def.Limits.Overflow == config.OverflowRing:
		effect = "its new jobs evict its older ones"
	}
	advice := s.advice
	if t := q.tenants[key]; s.name == api.StoreJobs && t != nil && t.hasMostlyFailedJobs() {
		advice = failedJobsAdvice
	}
	quoted := "'" + strings.ReplaceAll(key, "'", `'\''`) + "'" // an operator may paste the command into a shell
	return fmt.Sprintf("holds its share of the storage for %s, so %s. ", s.what, effect) + fmt.Sprintf(advice, q.def.Name, quoted)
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

// stoppedBy lists the stores that keep jobs from starting until somebody frees room. A slowed tenant does not count.
func (q *Queue) stoppedBy() (stores []api.Store) {
	if q.isJournalFull() {
		stores = append(stores, api.StoreJournal)
	}
	if q.isOutOfStepRoom() {
		stores = append(stores, api.StoreSteps)
	}
	for _, h := range q.storage.tenants { // sorted below
		if store, pressure := h.worst(); pressure >= storage.Exhausted {
			stores = append(stores, sharedStores[store].name)
		}
	}
	slices.Sort(stores)
	return slices.Compact(stores)
}

// StepRoomWarning returns the status warning about jobs that wait for room for their steps, or "".
func (q *Queue) StepRoomWarning() string {
	if !q.isOutOfStepRoom() {
		return ""
	}
	return fmt.Sprintf("jobs are paused until there is capacity to store their steps. Raise storage.step_bytes, or the storage of NATS if that is full. "+
		"To free capacity, run fairlead dead purge %[1]s, or fairlead purge %[1]s", q.def.Name)
}
