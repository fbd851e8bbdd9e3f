package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/backlog"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/ids"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/sources"
	"github.com/fairlead/fairlead/internal/core/spare"
)

// Queue holds the leader's scheduling state for one queue. It is not safe for concurrent use. Create one with [New].
type Queue struct {
	clock
	def     config.Queue
	retry   *retryPolicy // points into def
	state   *journal.State
	effects Effects // collected since the last call of Effects

	jobs      *jobs.Table
	delayed   *delayed.Table
	ids       *ids.Registry
	sources   *sources.Table
	accounts  *accounts
	cleaner   cleaner
	locks     LockGate
	deadlines jobs.Deadlines[*Message] // expiry timers of fresh jobs, without their payloads

	observer func(Transition)
	settling *Settlement // the argument of the call of Settle that is running, for the observer

	keyed      bool // the queue tracks tenants separately; see needsKeys
	serial     bool // a job that is running or backing off holds up the rest of its share
	sched      *scheduler
	isolation  isolation
	resumes    resumeLanes
	storage    storageHolds
	spare      spareSlots
	stall      stall
	pausedJobs pauseCount
	roomWaits  roomWaits
	totals     tenantTotals
	usage      meters
	handovers  []handover // see GiveWay

	backlog       *backlog.Backlog
	rereads       rereads
	waiting       subjectCounts
	listing       listingProgress
	sinceListing  *lateArrivals // nil unless a listing of the upper levels awaits the complete one
	removedUpTo   uint64        // buffered messages up to this sequence may no longer be waiting; see dropRemoved
	shares        map[shareKey]*share
	tenants       map[string]*tenant // without the pooled ones; see tenantOf
	pooled        tenantPools
	cappedTenants int // how many tenants are at their limit of jobs in flight
	reload        reload

	// previousAttempts records how the previous attempt ended, for each running job that this leader has started again.
	previousAttempts map[uint64]journal.Returned
	// longErrors has the errors of failed jobs for which the journal had no room; see TakeFailure.
	longErrors map[uint64]string

	lastHeard map[string]time.Time        // when each agent incarnation was last heard from
	silent    []silentAgent               // agent incarnations whose jobs are being taken back
	paused    bool                        // an operator has paused the whole queue
	pauses    map[string]bool             // tenants that an operator has paused
	weights   map[string]fairshare.Weight // tenant weights that operators have set

	assigned func(key string) string // see New
}

type shareKey struct {
	level int
	key   string
}

// New returns a queue that starts from the state recovered from the journal, and takes ownership of that state. The
// queue does not know the jobs in the backlog until [Queue.TakeIn] has loaded the stream's message counts. The ack_wait
// timeout of each agent with running jobs starts at the given time, so each agent has the full timeout to reach the new
// leader.
//
// The callback assigned may be nil. It returns the plan that an operator has assigned to a tenant, or "". Call
// [Queue.Replan] when its result changes.
//
// The queue needs the assignments from the start. Applying a plan caps the tenant's debt according to that plan's
// limits, so applying the wrong plan first would forgive part of the debt.
func New(def config.Queue, state *journal.State, now time.Time, assigned func(key string) string) *Queue {
	q := &Queue{def: def, state: state, assigned: assigned, clock: newClock(now), lastHeard: map[string]time.Time{}}
	q.retry, q.previousAttempts = (*retryPolicy)(&q.def.Retry), map[uint64]journal.Returned{}
	q.storage.tenants, q.longErrors = map[string]*storageHold{}, map[uint64]string{}
	q.spare.rule = spare.Resume(state.Sharing)
	q.jobs = jobs.New(state, host{q})
	q.jobs.OnPause = q.countPaused
	q.delayed = delayed.New(state, idHost{q})
	q.ids = ids.New(state, q.delayed, idHost{q})
	q.sources = sources.NewTable(state, func(op journal.Op) { q.effects.Ops = append(q.effects.Ops, op) })
	q.accounts = newAccounts(state, &q.def, &q.clock)
	q.isolation = isolation{clock: &q.clock, jobs: q.jobs}
	q.cleaner = cleaner{def: &q.def, state: state, jobs: q.jobs, sources: q.sources, accounts: q.accounts, pooled: &q.pooled}
	q.pooled.threshold = defaultPoolThreshold
	q.locks = LockGate{def: &q.def, state: state, jobs: q.jobs, rereads: &q.rereads}
	q.cleaner.resumeErasures(q.wall())
	q.Define(def)
	for j := range q.Jobs().Ascend(jobs.GivenUp, 0) {
		q.effects.GivenUp = append(q.effects.GivenUp, j.Seq)
	}
	for j := range q.inFlight() {
		r, _ := q.jobs.Delivery(j.Seq)
		q.lastHeard[r.Boot] = now
	}
	for _, seq := range slices.Sorted(maps.Keys(state.Ledger.Revoked)) {
		if !q.jobs.Cancelled(seq) { // the revocation was journalled, but the record with the cancellation was never written
			q.decide(journal.Op{Kind: journal.Release, Seq: seq})
		}
	}
	return q
}

// Define replaces the queue's definition, and discards what the queue knows about its backlog. The caller must then
// load the stream's message counts again with [Queue.TakeIn]. Define also starts rebuilding the job table. If that
// table is large, the caller must finish the rebuild with [Queue.Chores].
func (q *Queue) Define(def config.Queue) {
	q.def = def
	q.keyed = q.needsKeys()
	q.serial = def.SingleActiveConsumer || def.OrderedKeys
	q.accounts.applyLimits()
	q.sources.Define(&def)
	q.Forget()
}

// needsKeys reports whether the queue has to track tenants separately. Tracking costs memory and time for each tenant,
// so a queue without per-tenant rules starts it only when a tenant is snoozed. A queue with a single active consumer
// does not start it even then, because no job is allowed to overtake a snoozed job in such a queue.
func (q *Queue) needsKeys() bool {
	return q.def.KeysApart() || !q.def.SingleActiveConsumer && q.accounts.snoozedUntil > q.at
}

// Forget discards the backlog and the scheduler, as if no message had been read or listed. The journal's state is kept,
// and the job table is rebuilt from it.
func (q *Queue) Forget() {
	var known uint64
	if q.backlog != nil {
		known = q.Known()
	}
	q.backlog = backlog.New(host{q}, q.keyed, known)
	q.waiting, q.listing = subjectCounts{bySubject: map[string]int{}}, listingProgress{}
	q.shares, q.tenants, q.cappedTenants = map[shareKey]*share{}, map[string]*tenant{}, 0
	q.cleaner.backlog, q.cleaner.keyed = q.backlog, q.keyed
	q.pooled.reset()
	q.resetSpare()
	q.reload = reload{}
	q.rereads.reset()
	q.locks.reset(q.backlog)
	q.deadlines = jobs.Deadlines[*Message]{}
	q.resetJobs()
}

// Definition returns the queue's current settings.
func (q *Queue) Definition() *config.Queue { return &q.def }

// Sources returns the table of positions in the source streams that feed the queue. The table's decisions appear in the
// queue's [Effects].
func (q *Queue) Sources() *sources.Table { return q.sources }

// State returns the journal's state of the queue's messages. The caller must not change it.
func (q *Queue) State() *journal.State { return q.state }

// Waits reports whether the stored message seq is still in the backlog: it is not finished, running, postponed, waiting
// for a retry, or about to become a dead letter.
func (q *Queue) Waits(seq uint64) bool {
	return !q.state.Finished.Has(seq) && q.jobs.Get(seq) == nil
}

// Ready reports whether job seq is waiting and due at now, either for its first attempt or for a retry. It does not
// consider limits.
func (q *Queue) Ready(now time.Time, seq uint64) bool {
	b, back := q.state.Back[seq]
	return q.Waits(seq) || back && b.Final == "" && !b.Until.After(now)
}
