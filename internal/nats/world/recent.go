package world

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/headers"
)

const (
	// recentSlots is how many payloads are cached, and maxRecentPayload is the size limit for each. The slots must cover
	// the publishes in flight of a busy app, because one miss makes the leader read the following jobs too.
	// Caching larger payloads gains little, because they take longer to publish than to read.
	recentSlots      = 256
	maxRecentPayload = 8 << 10
)

// Recent caches the payloads that this agent has just published, so that a queue's leader in the same process need not
// read them back from the stream. The zero value is an empty cache. It is safe for concurrent use.
type Recent struct {
	used atomic.Int32 // the slots in use; lets take skip the lock if there are none

	mu    sync.Mutex
	jobs  map[string]recentJob // by message id
	order [recentSlots]string  // a ring of the last ids
	next  int                  // the position of the oldest id in order
}

type recentJob struct {
	subject string
	data    []byte
}

// Keep caches a copy of the payload of a message that is about to be published. It ignores large payloads, and evicts
// the entry that was kept recentSlots calls earlier.
//
// The id must be unique to this message. If two publishers used one id for different payloads, JetStream would store
// only one of them, and the cache might hold the other.
func (r *Recent) Keep(id, subject string, data []byte) {
	if len(data) > maxRecentPayload {
		return
	}
	job := recentJob{subject, bytes.Clone(data)}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.jobs == nil {
		r.jobs = map[string]recentJob{}
	}
	delete(r.jobs, r.order[r.next])
	r.jobs[id], r.order[r.next] = job, id
	r.next = (r.next + 1) % recentSlots
	r.used.Store(int32(len(r.jobs)))
}

// take removes and returns the cached payload of the message with the given headers, subject and payload size. It
// returns false if the payload is not cached, or if r is nil.
func (r *Recent) take(h nats.Header, subject string, size int) ([]byte, bool) {
	if r == nil || r.used.Load() == 0 {
		return nil, false
	}
	id := h.Get(headers.MsgID)
	r.mu.Lock()
	defer r.mu.Unlock()
	job, ok := r.jobs[id]
	if id == "" || !ok || job.subject != subject || len(job.data) != size {
		return nil, false
	}
	delete(r.jobs, id)
	r.used.Add(-1)
	return job.data, true
}
