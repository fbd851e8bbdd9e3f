package deadletters

import (
	"context"
	"sync"
	"time"
)

// maxTrimPause limits the pause between two purges.
const maxTrimPause = 200 * time.Millisecond

// queueTenant identifies one tenant of one queue. token is the tenant's encoded key.
type queueTenant struct{ queue, token string }

// trimmer queues the tenants that may have more dead letters than dead_letters.max_per_key, so that a background
// goroutine can purge the excess. No caller waits for the purge, so a tenant can exceed its limit for a moment. If the
// agent dies in that moment, the excess stays until the tenant's next dead letter. The zero value is ready to use.
type trimmer struct {
	mu      sync.Mutex
	order   []queueTenant
	keep    map[queueTenant]int64 // the limit of each queued tenant
	running bool
}

// scheduleTrim arranges for a tenant's oldest dead letters to be purged in the background, so that only the given
// number remain. It does not block. If the tenant is already waiting for a purge, the calls share that purge.
func (l *Letters) scheduleTrim(o queueTenant, keep int64) {
	t := &l.trimmer
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.running {
		t.running, t.keep = true, map[queueTenant]int64{}
		go l.runTrimmer()
	}
	if _, listed := t.keep[o]; !listed {
		t.order = append(t.order, o)
	}
	t.keep[o] = keep
}

// next dequeues the tenant that has waited longest for a purge, and returns it with the number of dead letters to keep.
// If no tenant is waiting, next marks the trimmer as stopped and returns false. The calling goroutine must then exit.
func (t *trimmer) next() (o queueTenant, keep int64, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running = len(t.order) > 0
	if !t.running {
		return queueTenant{}, 0, false
	}
	o, t.order = t.order[0], t.order[1:]
	keep = t.keep[o]
	delete(t.keep, o)
	return o, keep, true
}

// runTrimmer purges the excess dead letters of each queued tenant, one tenant at a time. It returns when no tenant is
// left, which also happens soon after the connection has closed.
func (l *Letters) runTrimmer() {
	for {
		o, keep, ok := l.trimmer.next()
		if !ok {
			return
		}
		began := time.Now()
		n, err := l.Wire.KeepNewest(context.Background(), l.Names.DeadStream(o.queue), l.tenantFilter(o.queue, o.token), keep)
		if err != nil {
			l.Warn("a tenant's oldest dead letters could not be dropped; trying again at its next dead letter", "queue", o.queue, "error", err)
			continue
		}
		l.Counters.DeadTrimmed.AddN(o.queue, "", n)
		time.Sleep(min(time.Since(began), maxTrimPause)) // a purge locks the stream, which other tenants' dead letters need too
	}
}
