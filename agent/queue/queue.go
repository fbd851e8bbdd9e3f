package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/backlog"
	"github.com/fairlead/fairlead/agent/internal/delayed"
	"github.com/fairlead/fairlead/agent/internal/ids"
	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/internal/sources"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
)

// Queue is one queue as its leader sees it. It is not safe for several goroutines. Make one with [New].
type Queue struct {
	clock
	def     config.Queue
	retry   *retryPolicy // points into def
	state   *journal.State
	effects Effects // not yet fetched

	jobs      *jobs.Table
	delayed   *delayed.Table
	ids       *ids.Registry
	sources   *sources.Table
	accounts  *accounts
	cleaner   cleaner
	locks     LockGate
	deadlines jobs.Deadlines[*Message] // of fresh messages, without their contents

	observer      func(Transition)
	omitIsolation bool // see JournalIsolation

	keyed     bool // tenants are told apart
	serial    bool // a message that is out, or waits to be tried again, holds up its share
	sched     *scheduler
	isolation isolation
	totals    tenantTotals
	usage     meters

	backlog       *backlog.Backlog
	rereads       rereads
	waiting       subjectCounts
	listing       listingProgress
	removedUpTo   uint64 // messages in memory up to it may have been removed
	shares        map[shareKey]*share
	tenants       map[string]*tenant
	cappedTenants int // tenants that have as many messages in flight as they may
	reload        reload

	previousAttempts map[uint64]journal.Returned // of jobs that this leader has started again: how the attempt before ended

	lastHeard map[string]time.Time        // when each agent's run was heard last
	silent    []silentAgent               // runs whose jobs are being taken back
	paused    bool                        // the whole queue
	pauses    map[string]bool             // tenants
	weights   map[string]fairshare.Weight // set by operators

	assigned func(key string) string // see NewAssigned
}

type shareKey struct {
	level int
	key   string
}

// New returns a queue in which nothing is known to wait: see [Queue.TakeIn]. The state is the queue's from now on. now is when the
// runs of agents that have messages count as heard last.
func New(def config.Queue, state *journal.State, now time.Time) *Queue {
	return NewAssigned(def, state, now, nil)
}

// NewAssigned is [New] with a function that returns the plan that an operator has assigned to a tenant, or "". The queue needs that from
// the start: under another plan, a tenant's debt would be cut. Call [Queue.Replan] when the function's answer changes.
func NewAssigned(def config.Queue, state *journal.State, now time.Time, assigned func(key string) string) *Queue {
	q := &Queue{def: def, state: state, assigned: assigned, clock: newClock(now), lastHeard: map[string]time.Time{}}
	q.retry, q.previousAttempts = (*retryPolicy)(&q.def.Retry), map[uint64]journal.Returned{}
	q.jobs = jobs.New(state, host{q})
	q.delayed = delayed.New(state, idHost{q})
	q.ids = ids.New(state, q.delayed, idHost{q})
	q.sources = sources.NewTable(state, func(op journal.Op) { q.effects.Ops = append(q.effects.Ops, op) })
	q.accounts = newAccounts(state, &q.def, &q.clock)
	q.isolation = isolation{clock: &q.clock, jobs: q.jobs}
	q.cleaner = cleaner{def: &q.def, state: state, jobs: q.jobs, sources: q.sources, accounts: q.accounts}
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
		if !q.jobs.Cancelled(seq) { // the cancellation itself was in a record that was never written
			q.decide(journal.Op{Kind: journal.Release, Seq: seq})
		}
	}
	return q
}

// Define changes the definition. The waiting messages have to be listed again, and many jobs leave [Queue.Chores].
func (q *Queue) Define(def config.Queue) {
	q.def = def
	q.keyed = q.needsKeys()
	q.serial = def.SingleActiveConsumer || def.OrderedKeys
	q.accounts.applyLimits()
	q.sources.Define(&def)
	q.Forget()
}

// needsKeys reports whether tenants have to be told apart. That costs memory and time for each of them, so a queue that has no rule
// about tenants begins with it only when one is snoozed. With a single active consumer, nothing may overtake a snoozed job.
func (q *Queue) needsKeys() bool {
	return q.def.KeysApart() || !q.def.SingleActiveConsumer && q.accounts.snoozedUntil > q.at
}

// Forget forgets all waiting messages, as if nothing had been read or listed. The state of the others stays.
func (q *Queue) Forget() {
	var known uint64
	if q.backlog != nil {
		known = q.Known()
	}
	q.backlog = backlog.New(host{q}, q.keyed, known)
	q.waiting, q.listing = subjectCounts{bySubject: map[string]int{}}, listingProgress{}
	q.shares, q.tenants, q.cappedTenants = map[shareKey]*share{}, map[string]*tenant{}, 0
	q.cleaner.backlog, q.cleaner.keyed = q.backlog, q.keyed
	q.reload = reload{}
	q.rereads.reset()
	q.locks.reset(q.backlog)
	q.deadlines = jobs.Deadlines[*Message]{}
	q.resetJobs()
}

// Definition returns the definition that the queue follows.
func (q *Queue) Definition() *config.Queue { return &q.def }

// Sources returns the positions of the streams that feed the queue. Its decisions are among the queue's [Effects].
func (q *Queue) Sources() *sources.Table { return q.sources }

// State returns the state of the queue's messages. Do not change it.
func (q *Queue) State() *journal.State { return q.state }

// JournalIsolation says whether the fleet understands [journal.FeatureIsolation]; a new queue assumes that it does. While it does not,
// all rules still apply, but their operations are not written, so the next leader may not know of them.
func (q *Queue) JournalIsolation(understood bool) { q.omitIsolation = !understood }

// NeedsIsolation reports whether a leader that does not know [journal.FeatureIsolation] would break a limit that a user has asked for.
func (q *Queue) NeedsIsolation(now time.Time) bool {
	limits := &q.def.Limits
	needs := q.def.Timeout > 0 || limits.CostRate.Cost > 0 || limits.Burst > 0 || limits.Headroom > 0
	for _, plan := range q.def.Plans { // any of them
		needs = needs || plan.CostRate.Cost > 0
	}
	return needs || max(q.accounts.snoozedUntil, q.state.Ledger.Queue.Snoozed) > q.instant(now)
}

// Waits reports whether a message that is stored is neither finished, nor out, nor given up, nor waiting to be tried again.
func (q *Queue) Waits(seq uint64) bool {
	return !q.state.Finished.Has(seq) && q.jobs.Get(seq) == nil
}

// Ready reports whether a message waits and may be handed out now, whether anybody had it before or not.
func (q *Queue) Ready(now time.Time, seq uint64) bool {
	b, back := q.state.Back[seq]
	return q.Waits(seq) || back && b.Final == "" && !b.Until.After(now)
}
