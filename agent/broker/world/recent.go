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
	// recentSlots and maxRecentPayload bound how many payloads are kept, and the size of each. A notice follows its publish within a round
	// trip, and a larger payload takes longer to publish than to read.
	recentSlots      = 64
	maxRecentPayload = 8 << 10
)

// Recent holds the payloads that this agent has just published, so that a leader in the same process need not read them back. The zero
// value is empty. It is safe for several goroutines.
type Recent struct {
	used atomic.Int32 // slots in use; it spares the notices of a batch the lock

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

// Keep copies the payload of a message that is about to be published, and may drop another one. No other message may ever have its id:
// two publishers can give one id to different payloads, and only one of them is stored.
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

// take returns the payload of a message that a notice describes, if it is here, and forgets it. r may be nil.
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
