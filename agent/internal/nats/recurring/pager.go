package recurring

import (
	"context"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/fairlead/fairlead/agent/internal/core/timetable"
)

const (
	// maxCachedRefs is the maximum number of schedule names that a pager caches.
	maxCachedRefs = 32 << 10
	// cacheTTL is how long a pager keeps its cached listing.
	cacheTTL = 30 * time.Second
)

// Pager makes paging through a queue's schedules cheap. NATS can list subjects only from the beginning, so each page
// would otherwise cost as much as the whole list. When a second page is requested, the pager lists many schedules at
// once, and serves later pages from that cache.
//
// A request for a first page always goes to NATS, and discards the cache. A caller therefore sees every schedule that
// exists from before its first page until its last. The zero value is ready to use. It is safe for concurrent use.
type Pager struct {
	mu      sync.Mutex
	listed  *listing // the cached listing, or nil
	started uint64   // counts the requests for a first page
}

// listing holds the arguments and the result of one call of [Store.Refs]. It is immutable.
type listing struct {
	key   *string
	after timetable.Ref
	refs  []timetable.Ref
}

// Refs returns one page of schedule names as [Store.Refs] does, and uses the cache for pages after the first. maxRefs
// must be at most half of maxCachedRefs.
func (p *Pager) Refs(ctx context.Context, s *Store, key *string, after timetable.Ref, maxRefs int) ([]timetable.Ref, error) {
	first := after == timetable.Ref{}
	p.mu.Lock()
	if first {
		p.started++
		if p.listed.isOf(key) {
			p.listed = nil
		}
	}
	known, started := p.listed, p.started
	p.mu.Unlock()
	if first {
		return s.Refs(ctx, key, after, maxRefs)
	}
	if page, ok := known.page(key, after, maxRefs); ok {
		return page, nil
	}
	refs, err := s.Refs(ctx, key, after, maxCachedRefs)
	if len(refs) > maxRefs {
		p.cache(&listing{key, after, refs}, started)
	}
	return refs[:min(len(refs), maxRefs)], err
}

// cache keeps a listing for cacheTTL. started is the value of p.started from before the listing was read. If a first
// page has been requested since then, the listing could be too old for that caller, and is not kept.
func (p *Pager) cache(l *listing, started uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.started != started {
		return
	}
	p.listed = l
	expiring := weak.Make(l) // the timer must not keep a replaced listing in memory
	time.AfterFunc(cacheTTL, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.listed == expiring.Value() {
			p.listed = nil
		}
	})
}

// isOf reports whether the listing was made for the tenant key, where nil means all tenants. It returns false for a nil
// listing.
func (l *listing) isOf(key *string) bool {
	return l != nil && (l.key == nil) == (key == nil) && (key == nil || *l.key == *key)
}

// page returns up to maxRefs cached schedules that sort after the cursor after. ok is false if the listing may not
// cover the whole page.
func (l *listing) page(key *string, after timetable.Ref, maxRefs int) (refs []timetable.Ref, ok bool) {
	if !l.isOf(key) || Compare(after, l.after) < 0 {
		return nil, false
	}
	from, found := slices.BinarySearchFunc(l.refs, after, Compare)
	if found {
		from++
	}
	refs = l.refs[from:]
	return refs[:min(len(refs), maxRefs)], len(refs) >= maxRefs || len(l.refs) < maxCachedRefs
}
