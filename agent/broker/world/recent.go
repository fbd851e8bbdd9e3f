package world

import (
	"bytes"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
)

const (
	// recentSlots is how many payloads are cached, and maxRecentPayload is the size limit for each. Few slots suffice,
	// because the notice of a message arrives within a round trip of its publish. Caching larger payloads gains little,
	// because they take longer to publish than to read.
	recentSlots      = 64
	maxRecentPayload = 8 << 10
)

// Recent caches the payloads that this agent has just published, so that a queue's leader in the same process need not
// read them back from the stream. The zero value is an empty cache. It is safe for concurrent use.
type Recent struct {
	used atomic.Int32 // the slots in use; lets take skip the lock if there are none

	mu    sync.Mutex
	slots [recentSlots]recentJob
}

type recentJob struct {
	id, subject string
	data        []byte
}

var recentSeed = maphash.MakeSeed()

func (r *Recent) slot(id string) *recentJob {
	return &r.slots[maphash.String(recentSeed, id)%recentSlots]
}

// Keep caches a copy of the payload of a message that is about to be published. It ignores large payloads, and might
// evict another entry.
//
// The id must be unique to this message. If two publishers used one id for different payloads, JetStream would store
// only one of them, and the cache might hold the other.
func (r *Recent) Keep(id, subject string, data []byte) {
	if len(data) > maxRecentPayload {
		return
	}
	job := recentJob{id, subject, bytes.Clone(data)}
	r.mu.Lock()
	defer r.mu.Unlock()
	slot := r.slot(id)
	if slot.id == "" {
		r.used.Add(1)
	}
	*slot = job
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
	slot := r.slot(id)
	job := *slot
	if id == "" || job.id != id || job.subject != subject || len(job.data) != size {
		return nil, false
	}
	*slot = recentJob{}
	r.used.Add(-1)
	return job.data, true
}
