package recurring

import (
	"context"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/fairlead/fairlead/internal/core/timetable"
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
// A request for a first page always goes to NATS, and discards the cache. So a caller never misses a schedule that
// exists for the whole time from its first request to its last. The zero value is ready to use. It is safe for
// concurrent use.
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

// cache keeps a list of schedule names for cacheTTL. The second argument is the value that p.started had before the
// list was read. If another caller has requested a first page since then, the list could be too old for that caller, so
// cache does not keep it.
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

// isOf reports whether this cached list of schedules was read for the given tenant, where nil means all tenants. It
// returns false if the receiver is nil.
func (l *listing) isOf(key *string) bool {
	return l != nil && (l.key == nil) == (key == nil) && (key == nil || *l.key == *key)
}

// page returns up to maxRefs cached schedules that sort after the given cursor. ok is false if the cache might not have
// all schedules of that page.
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
