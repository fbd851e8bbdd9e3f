package deadletters

import (
	"context"
	"sync"
	"time"
)

// maxTrimPause bounds the pause between two purges.
const maxTrimPause = 200 * time.Millisecond

// queueTenant is one tenant of one queue.
type queueTenant struct{ queue, token string }

// trimmer holds the tenants that may have more dead letters than dead_letters.max_per_key. Nobody waits for it: a tenant is over its limit
// for a moment, or, if the agent dies in that moment, until its next dead letter. The zero value is ready.
type trimmer struct {
	mu      sync.Mutex
	order   []queueTenant
	keep    map[queueTenant]int64 // of those in order
	running bool
}

// scheduleTrim drops all but a tenant's newest dead letters. It does not block, and one purge serves all calls that came before it.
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

// next takes the tenant that has waited longest. If there is none, the caller must end.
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

// runTrimmer ends when no tenant is left, which is soon after the connection has closed.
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
