package queue

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/internal/core/jobs"
)

// With fair_share.storage, a ring that has reached max_messages makes room at the expense of its largest tenant, the lowest
// level first. A job evicts a higher level only from another tenant that is beyond its share, which is an equal part of
// max_messages. Otherwise a flood of urgent jobs would lock all other tenants out.

// ringPlan chooses whose jobs a full ring evicts for a series of new jobs. Each choice counts the earlier ones as made.
type ringPlan struct {
	tenants    []*ringTenant // the largest tenants, and those of the new jobs
	byKey      map[string]*ringTenant
	population int // the tenants that have jobs
	capacity   int
	reclaims   bool // see [Newcomer]
}

// ringTenant is a tenant as a plan sees it.
type ringTenant struct {
	key     string
	size    int   // its jobs, in any state
	waiting []int // by level: those that could be evicted
	evicted int   // how many the plan evicts
}

// lowest returns the lowest level that has a job to evict, or -1.
func (t *ringTenant) lowest() int {
	level := len(t.waiting) - 1
	for level >= 0 && t.waiting[level] == 0 {
		level--
	}
	return level
}

// EvictsFromLargest reports whether the tenants' sizes decide which jobs are evicted for n.
func (q *Queue) EvictsFromLargest(n Newcomer) bool {
	return q.def.FairShare.Storage && q.def.Limits.MaxMessages > 0 && !n.SameLine && n.Bytes == 0
}

// evictShared chooses the victims for the new jobs of n, or for the first few of them.
func (q *Queue) evictShared(n Newcomer) ([]*Message, Verdict) {
	lines := n.Lines
	if len(lines) == 0 {
		lines = slices.Repeat([]string{n.Line}, max(n.Messages, 1))
	}
	plan, planned := q.newRingPlan(lines), 0
	plan.reclaims = n.Reclaims
	for planned < len(lines) && plan.add(AddressOf(&q.def, lines[planned])) {
		planned++
	}
	if planned == 0 {
		return q.evictWithoutLarger(plan, n, lines)
	}
	var victims []*Message
	for _, t := range plan.tenants {
		if t.evicted == 0 {
			continue
		}
		e := eviction{Messages: t.evicted, SameLine: true, SameKey: true, key: t.key}
		if q.searchVictims(&e) == Unread {
			return nil, Unread
		}
		victims = append(victims, e.victims...)
	}
	if len(victims) == 0 { // the waiting jobs are all protected
		return q.evictWithoutLarger(plan, n, lines[:1])
	}
	return victims, Victims
}

// evictWithoutLarger chooses the victims if no tenant that is as large as that of the first new job has a job to give. Tenants
// within their share then follow the rule of any ring. A larger one is refused, because it would push smaller ones out.
func (q *Queue) evictWithoutLarger(plan *ringPlan, n Newcomer, lines []string) ([]*Message, Verdict) {
	if n.Reclaims {
		return nil, AllInHand
	}
	first := AddressOf(&q.def, lines[0])
	if own := plan.byKey[first.Key]; own.size+1 > plan.share(own) {
		if own.lowest() >= 0 {
			return nil, Ranked
		}
		return nil, AllInHand
	}
	// With a key for each user, this is the usual case. So the tenants' first jobs that follow share one eviction.
	for n.Messages = 1; n.Messages < len(lines); n.Messages++ {
		next := plan.byKey[AddressOf(&q.def, lines[n.Messages]).Key]
		if plan.tenants[0].size > 1 || next.size > 0 || slices.Contains(lines[:n.Messages], lines[n.Messages]) {
			break
		}
	}
	e := eviction{Newcomer: n, level: first.Level}
	verdict := q.searchVictims(&e)
	if verdict != Unread && len(e.victims) > 0 {
		verdict = Victims
	}
	return e.victims, verdict
}

func (q *Queue) newRingPlan(lines []string) *ringPlan {
	for _, line := range lines {
		q.unpool(AddressOf(&q.def, line).Key)
	}
	q.recount()
	p := &ringPlan{byKey: map[string]*ringTenant{}, population: q.totals.bySize.Len() + len(q.pooled.byKey), capacity: int(q.def.Limits.MaxMessages)}
	for _, t := range q.totals.bySize.top(len(lines) + busiestKeys) { // some may have nothing to evict
		p.include(t.key, t, q.def.Levels)
	}
	for _, line := range lines {
		key := AddressOf(&q.def, line).Key
		p.include(key, q.tenants[key], q.def.Levels)
	}
	return p
}

// include adds a tenant to the plan, unless it has it. t is nil for a tenant without jobs.
func (p *ringPlan) include(key string, t *tenant, levels int) {
	if p.byKey[key] != nil {
		return
	}
	seen := &ringTenant{key: key, waiting: make([]int, levels)}
	p.tenants, p.byKey[key] = append(p.tenants, seen), seen
	if t != nil {
		seen.size = int(t.rankIn(sizeRanking).score)
		for _, s := range t.shares {
			seen.waiting[s.level] = s.waiting() + s.jobs.Count(jobs.BackingOff)
		}
	}
}

// share returns how many jobs each tenant may keep against the others, once own has a job.
func (p *ringPlan) share(own *ringTenant) int {
	population := p.population
	if own.size == 0 {
		population++
	}
	return (p.capacity + population - 1) / population
}

// add plans the eviction for one more job. It returns false, and changes nothing, if no tenant has a job to give that is as
// large as the job's own will be.
func (p *ringPlan) add(job Address) bool {
	own := p.byKey[job.Key]
	victim, share := (*ringTenant)(nil), p.share(own)
	sizeOf := func(t *ringTenant) int {
		if t == own {
			return t.size + 1
		}
		return t.size
	}
	for _, t := range p.tenants {
		mayEvict := !p.reclaims && t.lowest() >= job.Level || t.lowest() >= 0 && t != own && t.size > share
		if !mayEvict || sizeOf(t) < max(sizeOf(own), 2) {
			continue
		}
		if victim == nil {
			victim = t
		} else if order := cmp.Or(cmp.Compare(sizeOf(t), sizeOf(victim)), cmp.Compare(t.lowest(), victim.lowest())); order > 0 || order == 0 && t == own {
			victim = t
		}
	}
	if victim == nil {
		return false
	}
	if own.size == 0 {
		p.population++
	}
	own.size++
	victim.waiting[victim.lowest()]--
	victim.size--
	victim.evicted++
	return true
}
