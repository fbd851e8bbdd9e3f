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
	// maxCachedRefs bounds the schedules that a pager remembers.
	maxCachedRefs = 32 << 10
	// cacheTTL is how long it remembers them.
	cacheTTL = 30 * time.Second
)

// Pager makes paging through a queue's schedules cheap. NATS can list subjects only from the beginning, so each page would cost as much as
// the whole list. The pager lists many schedules for a second page, and serves later pages from that list.
//
// A first page always asks NATS, and discards the list. So a caller sees every schedule that exists from before its first page until its
// last. The zero value is ready. It is safe for several goroutines.
type Pager struct {
	mu      sync.Mutex
	listed  *listing // nil if there is none
	started uint64   // counts the first pages
}

// listing is the result of one call of [Store.Refs]. It does not change.
type listing struct {
	key   *string
	after timetable.Ref
	refs  []timetable.Ref
}

// Refs is [Store.Refs], for at most half of maxCachedRefs.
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

// cache keeps a listing for a while, unless a caller has begun to page since the listing did.
func (p *Pager) cache(l *listing, started uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.started != started {
		return
	}
	p.listed = l
	expiring := weak.Make(l) // the timer must not keep a listing that was replaced
	time.AfterFunc(cacheTTL, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.listed == expiring.Value() {
			p.listed = nil
		}
	})
}

// isOf reports whether a listing, which may be nil, is of a tenant, or with a nil key of all.
func (l *listing) isOf(key *string) bool {
	return l != nil && (l.key == nil) == (key == nil) && (key == nil || *l.key == *key)
}

// page returns the first most schedules behind after. ok is false unless the listing is known to have them all.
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
