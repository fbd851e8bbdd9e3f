package leader

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/queue"
)

const (
	// scrubHeartbeats is the minimum time between two snapshots that are written to remove erased tenants from the
	// journal.
	scrubHeartbeats = 10
	// eraseMargin is added to the estimate of when an erased tenant's data is gone. It covers the wait for the next
	// snapshot, writing it, and removing the tenant's messages.
	eraseMargin = time.Minute
	// overwriteTime is a generous estimate of how long it takes to overwrite one message.
	overwriteTime = 100 * time.Millisecond
)

// Tenant is a request to the leader about one tenant. If only Key is set, it asks for the
// tenant's profile.
type Tenant struct {
	Key *string `json:"key,omitempty"` // with Unsnooze, nil means the whole queue
	// Unsnooze ends the tenant's snooze.
	Unsnooze bool `json:"unsnooze,omitempty"`
	// Erasing names a tenant whose jobs are about to be cancelled for an erasure. Send it without Key.
	Erasing *string `json:"erasing,omitempty"`
	// Erase makes the leader forget the tenant. Its value is the sequence up to which the tenant's jobs have been
	// cancelled.
	Erase *uint64 `json:"erase,omitempty"`
	// TicksOf names a tenant, and asks how many ticks of its schedules are being published. Send it without Key.
	TicksOf *string `json:"ticks_of,omitempty"`
	// Plan reports the plan that a schedule names. Send it without Key.
	Plan *SchedulePlan `json:"plan,omitempty"`
}

// SchedulePlan tells the leader which plan (set of limits) a recurring schedule names for its tenant. When several
// publishes name different plans, the latest one wins. A schedule's plan counts as named when the schedule was set, not
// each time the schedule publishes a job. Delayed jobs follow the same rule.
type SchedulePlan struct {
	Key   string    `json:"key"`
	Plan  string    `json:"plan"`
	SetAt time.Time `json:"set_at,omitzero"` // zero if unknown; any other publish then counts as later
	// Tick is true if a tick repeats the plan, in case the leader was not told when the schedule was set.
	Tick bool `json:"tick,omitempty"`
}

// TenantAnswer is the answer to a [Tenant] request.
type TenantAnswer struct {
	Profile   *queue.Profile `json:"profile,omitempty"`
	Unsnoozed bool           `json:"unsnoozed,omitempty"`
	// GoneIn is the longest time for which an erased tenant's messages and records can remain stored. It is 0 if the
	// erasure failed because one of the tenant's jobs cannot be moved to the dead letters.
	GoneIn time.Duration `json:"gone_in,omitempty"`
	// Overwrites is true if the erased tenant's messages will be overwritten on the server's disk.
	Overwrites bool `json:"overwrites,omitempty"`
	// Ticks is the count that Tenant.TicksOf asks for.
	Ticks int `json:"ticks,omitempty"`
}

func (l *leader) handleTenant(t *Tenant, reply func(*Answer)) {
	answer := func(a TenantAnswer) {
		l.commit(func() { reply(l.stampAnswer(Answer{Tenant: &a})) })
		l.makeProgress()
	}
	switch {
	case t.Unsnooze:
		l.proveLeadership() // a deposed leader must not answer before its successor
		answer(TenantAnswer{Unsnoozed: l.q.Unsnooze(l.w.Now(), t.Key)})
	case t.TicksOf != nil && l.m.o.TicksUnderWay != nil:
		answer(TenantAnswer{Ticks: l.m.o.TicksUnderWay(*t.TicksOf)})
	case t.Plan != nil && t.Plan.Tick:
		l.q.RepeatPlan(l.w.Now(), t.Plan.Key, t.Plan.Plan, t.Plan.SetAt)
		answer(TenantAnswer{})
	case t.Plan != nil:
		l.q.NamePlan(l.w.Now(), t.Plan.Key, t.Plan.Plan, t.Plan.SetAt, l.notices.last.Seq)
		answer(TenantAnswer{})
	case t.Key == nil && t.Erasing == nil:
		answer(TenantAnswer{})
	case t.Key == nil:
		l.whenCounted(reply, func(Ends) {
			l.q.BeginErasure(l.w.Now(), *t.Erasing)
			answer(TenantAnswer{})
		})
	case t.Erase != nil:
		erase := func() {
			l.q.Erase(l.w.Now(), *t.Key, *t.Erase)
			overwrites, pending := l.q.Overwrites(*t.Key)
			margin := max(eraseMargin, eraseMargin/2+time.Duration(pending)*overwriteTime)
			answer(TenantAnswer{GoneIn: max(2*l.m.o.Sync, l.q.Definition().DedupWindow) + margin, Overwrites: overwrites})
		}
		l.whenFinished(&finishWaiter{seqs: l.q.GivenUpOf(*t.Key), erases: t.Key, then: l.unlessStopped(erase), failed: func(error) { answer(TenantAnswer{}) }})
		l.dead.retryOf(*t.Key, len(l.dead.failed[*t.Key]))
		l.moveDeadLetters()
	default:
		l.whenCounted(reply, func(Ends) {
			p := l.q.Profile(l.w.Now(), *t.Key)
			if history, ok := l.tracker.(interface {
				Holdings(key string) []api.Holding
			}); ok {
				p.Storage = append(p.Storage, history.Holdings(*t.Key)...)
			}
			reply(l.stampAnswer(Answer{Tenant: &TenantAnswer{Profile: p}}))
		})
	}
}

// scrub removes the records of erased tenants from the journal. It requests a new snapshot after an erasure, and lets
// the log delete the older records once that snapshot is on disk.
func (l *leader) scrub() {
	now := l.w.Now()
	if now.Sub(l.scrubbedAt) >= scrubHeartbeats*l.m.o.Beat && l.q.TakeScrub() {
		l.scrubbedAt = now
		l.log.Scrub()
	}
	l.log.TrimScrubbed(now)
	l.runLogEffects()
}

// Replan tells the member that an operator has changed the given tenant's plan. If this agent leads the queue, it
// applies the new plan.
func (m *Member) Replan(key string) {
	if m.lead != nil && m.lead.q != nil {
		m.lead.q.Replan(m.w.Now(), key)
		m.lead.makeProgress()
	}
}
