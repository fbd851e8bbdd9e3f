package delivery

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Remember is the minimum time for which a Book remembers how a delivery ended. After that, a settlement of its token
// is forwarded to the leader.
const Remember = 10 * time.Minute

const (
	// chunkIDs is how many deliveries share one chunk of the outcome table. A chunk takes 2 KiB.
	chunkIDs = 8192
	// chunkSpan is how long a chunk accepts new deliveries. It limits how far beyond Remember an agent with little
	// traffic keeps an outcome.
	chunkSpan = 15 * time.Second
)

// outcome says how a delivery ended. It fits in two bits.
type outcome uint64

const (
	outcomeUnknown outcome = iota // not issued, not ended yet, or known only to the leader
	outcomeSettled
	outcomeExpired
	outcomeLeaseLost
)

// status returns the answer for an app that acks, nacks or extends a delivery that has already ended with the outcome
// f.
func (f outcome) status() api.Status {
	switch f {
	case outcomeSettled:
		return api.StatusAlreadySettled
	case outcomeExpired:
		return api.StatusExpired
	case outcomeLeaseLost:
		return api.StatusLeaseLost
	}
	return api.StatusUnknown
}

// outcomeTable issues delivery ids, and remembers how each delivery ended. It is not safe for concurrent use.
//
// It stores the outcomes in chunks of consecutive ids, so that an outcome needs no key of its own. A chunk is discarded
// as a whole, once all of its deliveries have been over for the retention time (the constant Remember). A delivery that
// runs for hours therefore keeps its chunk of 2 KiB in memory.
type outcomeTable struct {
	chunks map[uint64]*chunk // by id / chunkIDs
	next   uint64            // the next id to issue
	opened instant           // when the current chunk issued its first id
}

// chunk stores the outcomes of chunkIDs consecutive deliveries, in two bits each.
type chunk struct {
	outcomes [chunkIDs / 32]uint64
	open     int     // deliveries that have not ended
	last     instant // when the latest delivery ended
}

func newOutcomeTable() outcomeTable {
	// Start at a chunk boundary above 0, so that no token's digits begin with 0.
	return outcomeTable{chunks: make(map[uint64]*chunk), next: chunkIDs}
}

// issue returns a new, unique delivery id. It starts a new chunk if the current one is full or older than chunkSpan.
func (m *outcomeTable) issue(now instant) uint64 {
	c := m.chunks[m.next/chunkIDs]
	if c != nil && now-m.opened >= chunkSpan {
		m.next = (m.next/chunkIDs + 1) * chunkIDs
		c = nil
	}
	if c == nil {
		c = &chunk{last: now}
		m.chunks[m.next/chunkIDs] = c
		m.opened = now
	}
	c.open++
	id := m.next
	m.next++
	return id
}

// record stores f as the outcome of delivery id. It must be called exactly once for each id.
func (m *outcomeTable) record(id uint64, f outcome, now instant) {
	c := m.chunks[id/chunkIDs]
	n := id % chunkIDs
	c.outcomes[n/32] |= uint64(f) << (2 * (n % 32))
	c.open--
	c.last = now
}

// forget resets the outcome of delivery id to outcomeUnknown.
func (m *outcomeTable) forget(id uint64) {
	if c := m.chunks[id/chunkIDs]; c != nil {
		n := id % chunkIDs
		c.outcomes[n/32] &^= 3 << (2 * (n % 32))
	}
}

// lookup returns the outcome of delivery id. It returns outcomeUnknown if the delivery has not ended, or is no longer
// remembered.
func (m *outcomeTable) lookup(id uint64, now instant) outcome {
	c := m.chunks[id/chunkIDs]
	if c == nil || c.expired(now) {
		return outcomeUnknown
	}
	n := id % chunkIDs
	return outcome(c.outcomes[n/32] >> (2 * (n % 32)) & 3)
}

func (c *chunk) expired(now instant) bool { return c.open == 0 && now-c.last >= Remember }

// sweep frees the outcomes of old deliveries. It deletes each chunk whose deliveries have all been over for the
// retention time (the constant Remember).
func (m *outcomeTable) sweep(now instant) {
	for k, c := range m.chunks {
		if c.expired(now) {
			delete(m.chunks, k)
		}
	}
}
