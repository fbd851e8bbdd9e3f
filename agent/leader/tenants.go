package leader

import (
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// scrubHeartbeats is the least time between two snapshots for the sake of erased tenants.
	scrubHeartbeats = 10
	// eraseMargin covers that, the snapshot itself, and the removal of a tenant's messages.
	eraseMargin = time.Minute
	// overwriteTime is a generous estimate of how long it takes to overwrite one message.
	overwriteTime = 100 * time.Millisecond
	// erasuresFeature is among the features of a member that would keep an erased tenant hidden if it led. Records do not name it, because
	// an older agent must still be able to lead after a rollback.
	erasuresFeature = "erasures"
)

// Tenant is a request about one tenant. Send it as [Do.Optional]. Without another field it asks for the tenant's profile.
type Tenant struct {
	Key *string `json:"key,omitempty"` // nil: the whole queue, with Unsnooze
	// Unsnooze ends a snooze.
	Unsnooze bool `json:"unsnooze,omitempty"`
	// Erasing is sent without Key before the jobs of a tenant are cancelled for an erasure. Older leaders ignore it.
	Erasing *string `json:"erasing,omitempty"`
	// Erase forgets the tenant, whose jobs up to this sequence have been cancelled.
	Erase *uint64 `json:"erase,omitempty"`
	// TicksOf is sent without Key, and asks how many ticks of a tenant's schedules are under way. Older leaders ignore it.
	TicksOf *string `json:"ticks_of,omitempty"`
	// Plan is sent without Key. Older leaders ignore it, because their ticks name the plan themselves.
	Plan *SchedulePlan `json:"plan,omitempty"`
}

// SchedulePlan is a plan that a schedule names. Like a delayed job's, it counts from when the schedule was set, and not from each tick.
type SchedulePlan struct {
	Key   string    `json:"key"`
	Plan  string    `json:"plan"`
	SetAt time.Time `json:"set_at,omitzero"` // zero: unknown, so any other publish counts as later
	// Tick is true if a tick repeats the plan, in case the leader was not told when the schedule was set.
	Tick bool `json:"tick,omitempty"`
}

// TenantAnswer answers a [Tenant]. An older leader gives none.
type TenantAnswer struct {
	Profile *queue.Profile `json:"profile,omitempty"`
	// Older counts the members that may lead, and would forget an erasure.
	Older     int  `json:"older,omitempty"`
	Unsnoozed bool `json:"unsnoozed,omitempty"`
	// GoneIn is how long an erased tenant's messages and records can stay. It is 0 if the tenant is not erased, because one of its jobs
	// cannot be moved to the dead letters.
	GoneIn time.Duration `json:"gone_in,omitempty"`
	// Overwrites is true if the erased tenant's messages will be overwritten on the server's disk.
	Overwrites bool `json:"overwrites,omitempty"`
	// Ticks answers TicksOf.
	Ticks int `json:"ticks,omitempty"`
}

func (l *leader) handleTenant(t *Tenant, reply func(*Answer)) {
	answer := func(a TenantAnswer) {
		l.commit(func() { reply(l.stampAnswer(Answer{Tenant: &a})) })
		l.makeProgress()
	}
	switch {
	case t.Unsnooze:
		l.proveLeadership() // a replaced leader must not answer before its successor
		answer(TenantAnswer{Unsnoozed: l.q.Unsnooze(l.w.Now(), t.Key)})
	case t.TicksOf != nil && l.m.o.TicksUnderWay != nil:
		answer(TenantAnswer{Ticks: l.m.o.TicksUnderWay(*t.TicksOf)})
	case t.Plan != nil && t.Plan.Tick:
		l.q.RepeatPlan(l.w.Now(), t.Plan.Key, t.Plan.Plan, t.Plan.SetAt)
		answer(TenantAnswer{})
	case t.Plan != nil:
		l.q.NamePlan(l.w.Now(), t.Plan.Key, t.Plan.Plan, t.Plan.SetAt, l.notices.last.Seq)
		answer(TenantAnswer{})
	case t.Key == nil:
		older := l.fleet.countLacking(erasuresFeature)
		if t.Erasing == nil || older > 0 {
			answer(TenantAnswer{Older: older})
			return
		}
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
		l.whenFinished(&finishWaiter{seqs: l.q.GivenUpOf(*t.Key), then: l.unlessStopped(erase), failed: func(error) { answer(TenantAnswer{}) }})
	default:
		l.whenCounted(reply, func(Ends) {
			reply(l.stampAnswer(Answer{Tenant: &TenantAnswer{Profile: l.q.Profile(l.w.Now(), *t.Key)}}))
		})
	}
}

// scrub has the journal give up the records of erased tenants.
func (l *leader) scrub() {
	now := l.w.Now()
	if now.Sub(l.scrubbedAt) >= scrubHeartbeats*l.m.o.Beat && l.q.TakeScrub() {
		l.scrubbedAt = now
		l.log.Scrub()
	}
	l.log.Tidy(now)
	l.runLogEffects()
}

// Replan says that an operator has changed the plan of a tenant.
func (m *Member) Replan(key string) {
	if m.lead != nil && m.lead.q != nil {
		m.lead.q.Replan(m.w.Now(), key)
		m.lead.makeProgress()
	}
}
