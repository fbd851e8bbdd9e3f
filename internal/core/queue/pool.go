package queue

import (
	"slices"

	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/backlog"
	"github.com/fairlead/fairlead/internal/core/mapcursor"
)

// defaultPoolThreshold is the number of subjects in a class from which further tenants are pooled.
const defaultPoolThreshold = 4 * backlog.Window

// tenantPools keeps only the subject of each tenant that has one unread job and no other state. They differ only in
// their order of arrival, so the first one takes turns for the rest. A tenant gets its full state when its job is read, or
// when anything else concerns it. DESIGN.md explains why that keeps the order.
type tenantPools struct {
	threshold int
	byKey     map[string]pooledTenant
	pools     []*tenantPool
}

// pooledTenant is small, because there can be millions.
type pooledTenant struct {
	number  uint32 // its index in tenantPool.entries, plus tenantPool.dropped; it may wrap around
	pool    uint16 // in tenantPools.pools
	waiting uint8  // 1, or 0 if the subject has only finished messages
	sole    bool   // see [backlog.Backlog.Unpool]
}

// tenantPool holds the pooled tenants of one class whose jobs were announced, or those whose jobs were only listed.
type tenantPool struct {
	class     *backlog.Class
	announced bool
	entries   []poolEntry // in order of arrival; the first one is never empty
	dropped   uint32      // how many entries have left at the front
	waiting   int
	// representative is the subject of the tenant that stands for the pool in the scheduler, or nil.
	representative *backlog.Subject
}

// poolEntry is empty once its tenant has left the pool.
type poolEntry struct {
	subject string
	after   uint64 // the sequence before that of its job; 0 if the job was only listed
}

// remove takes a tenant's entry out of the pool, and returns it.
func (p *tenantPool) remove(e pooledTenant) poolEntry {
	entry := p.entries[e.number-p.dropped]
	p.entries[e.number-p.dropped] = poolEntry{}
	p.waiting -= int(e.waiting)
	for len(p.entries) > 0 && p.entries[0].subject == "" {
		p.entries = p.entries[1:]
		p.dropped++
	}
	if len(p.entries) == 0 {
		p.entries = nil // this frees the array
	}
	return entry
}

// isRepresented reports whether the representative still comes before all tenants in the pool, which must not be empty.
func (p *tenantPool) isRepresented() bool {
	l := p.representative
	return l != nil && shareOfLine(l).awake && shareOfLine(l).jobs.Len() == 0 && l.Precedes(p.entries[0].after)
}

func (p *tenantPools) reset() { p.byKey, p.pools = map[string]pooledTenant{}, nil }

// lookUp returns the entry of a tenant, if it is pooled with the given subject.
func (p *tenantPools) lookUp(key, subject string) (e pooledTenant, ok bool) {
	e, ok = p.byKey[key]
	return e, ok && p.subjectOf(e) == subject
}

func (p *tenantPools) subjectOf(e pooledTenant) string {
	pool := p.pools[e.pool]
	return pool.entries[e.number-pool.dropped].subject
}

// subjects returns a cursor over the pooled subjects.
func (p *tenantPools) subjects() nextSubject {
	keys := mapcursor.Over(p.byKey)
	return func() (string, bool) {
		key, ok := keys.Next()
		if !ok {
			return "", false
		}
		return p.subjectOf(p.byKey[key]), true
	}
}

// add pools a tenant.
func (p *tenantPools) add(class *backlog.Class, key string, entry poolEntry, waiting int, sole bool) *tenantPool {
	announced := entry.after > 0
	i := slices.IndexFunc(p.pools, func(pool *tenantPool) bool { return pool.class == class && pool.announced == announced })
	if i < 0 {
		i, p.pools = len(p.pools), append(p.pools, &tenantPool{class: class, announced: announced})
	}
	pool := p.pools[i]
	p.byKey[key] = pooledTenant{pool.dropped + uint32(len(pool.entries)), uint16(i), uint8(waiting), sole}
	pool.entries = append(pool.entries, entry)
	pool.waiting += waiting
	class.Pool(waiting)
	return pool
}

// waitingIn returns the number of pooled tenants that have a job in the level.
func (p *tenantPools) waitingIn(level int) (n int) {
	for _, pool := range p.pools {
		if pool.class.Level == level {
			n += pool.waiting
		}
	}
	return n
}

// pooledWeight estimates the weight of a level's pooled tenants, for forecasts.
func (q *Queue) pooledWeight(level int) fairshare.Weight {
	for _, pool := range q.pooled.pools {
		if pool.class.Level == level && pool.representative != nil {
			return q.currentWeight(shareOfLine(pool.representative).tenant)
		}
	}
	return fairshare.One
}

// tryPool pools the subject's tenant if its class is crowded, and nothing sets the tenant apart. Otherwise it returns nil.
func (q *Queue) tryPool(entry poolEntry, waiting int, sole bool) *tenantPool {
	if !q.keyed || q.backlog.SubjectCount()+len(q.pooled.byKey) < q.pooled.threshold {
		return nil
	}
	a, class := AddressOf(&q.def, entry.subject), q.backlog.Class(classOf(&q.def, entry.subject))
	if a.Odd || class == nil || class.Subjects() < q.pooled.threshold || q.hasState(a) {
		return nil
	}
	return q.pooled.add(class, a.Key, entry, waiting, sole)
}

// hasState reports whether the tenant has a job, or anything that could delay its next job in the level.
func (q *Queue) hasState(a Address) bool {
	_, pooled := q.pooled.byKey[a.Key]
	_, hasAccount := q.state.Ledger.Tenants[a.Key]
	return pooled || hasAccount || q.tenants[a.Key] != nil || q.pauses[a.Key] || q.storage.tenants[a.Key] != nil || q.sched.knows(a.Level, a.Key)
}

// poolStored tries to pool the tenant of a new message, and reports whether it did.
func (q *Queue) poolStored(subject string, seq uint64) bool {
	if !q.Waits(seq) {
		return false
	}
	entry := poolEntry{subject: subject}
	if q.HasListing() { // otherwise the subject may have older jobs
		entry.after = seq - 1
	}
	pool := q.tryPool(entry, 1, true)
	if pool == nil {
		return false
	}
	q.backlog.MarkPoolStored(pool.class, seq)
	q.represent(pool)
	q.totals.levels[pool.class.Level].countArrival(q.at, seq, q.pooledWeight(pool.class.Level))
	return true
}

// poolListed tries to pool the tenant of a listed subject, or to keep it pooled, and reports whether it did.
func (q *Queue) poolListed(subject string, stored, waiting int) bool {
	if stored == 0 || waiting < 0 || waiting > 1 {
		return false
	}
	key, sole := AddressOf(&q.def, subject).Key, stored == 1 && waiting == 1
	var pool *tenantPool
	if e, ok := q.pooled.lookUp(key, subject); ok && int(e.waiting) == waiting {
		pool, e.sole = q.pooled.pools[e.pool], sole
		q.pooled.byKey[key] = e
	} else if pool = q.tryPool(poolEntry{subject: subject}, waiting, sole); pool == nil {
		return false
	}
	q.backlog.MarkPoolListed(pool.class)
	q.represent(pool)
	return true
}

// unpool gives a pooled tenant its full state, and returns its subject. It returns nil for any other tenant.
func (q *Queue) unpool(key string) *backlog.Subject {
	e, ok := q.pooled.byKey[key]
	if !ok {
		return nil
	}
	entry := q.pooled.pools[e.pool].remove(e)
	delete(q.pooled.byKey, key)
	if len(q.pooled.byKey) == 0 { // a map does not shrink by itself
		q.pooled.byKey = map[string]pooledTenant{}
	}
	l := q.lineOf(entry.subject)
	q.backlog.Unpool(l, int(e.waiting), e.sole, entry.after)
	q.refresh(shareOfLine(l))
	return l
}

func (q *Queue) unpoolFirst(pool *tenantPool) *backlog.Subject {
	return q.unpool(AddressOf(&q.def, pool.entries[0].subject).Key)
}

// represent makes sure that a pool with unread jobs has a representative in the scheduler.
func (q *Queue) represent(pool *tenantPool) {
	for len(pool.entries) > 0 && pool.class.HasUnreadPool() {
		if pool.isRepresented() {
			if !pool.announced {
				pool.representative.CoverPool()
			}
			return
		}
		pool.representative = q.unpoolFirst(pool)
	}
}

// reviewRepresentative appoints a successor if the share represents a pool and can no longer do so. ready says whether
// the share stays in the scheduler. Call it before the share leaves, because an empty scheduler forgets all debts.
func (q *Queue) reviewRepresentative(s *share, ready bool) {
	for _, pool := range q.pooled.pools {
		if l := pool.representative; l != nil && shareOfLine(l) == s {
			if !ready || len(pool.entries) == 0 || !pool.isRepresented() {
				pool.representative = nil
			}
			q.represent(pool)
		}
	}
}

// dissolveReadPools unpools a batch of tenants for which the reads have found no job, and reports whether none is left.
func (q *Queue) dissolveReadPools() bool {
	left := maxPerStep
	for _, pool := range q.pooled.pools {
		for ; left > 0 && len(pool.entries) > 0 && !pool.class.HasUnreadPool(); left-- {
			q.unpoolFirst(pool)
		}
	}
	return left > 0
}
