package delivery

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Remember is the least time for which the book remembers how a delivery ended. After that the token is unknown.
const Remember = 10 * time.Minute

const (
	// chunkIDs is how many tokens share one chunk of memory: 2 KiB.
	chunkIDs = 8192
	// chunkSpan is how long a chunk takes new tokens. It bounds how much longer than Remember a token of a quiet agent is
	// known.
	chunkSpan = 15 * time.Second
)

// outcome says how a delivery ended. Two bits.
type outcome uint64

const (
	outcomeUnknown outcome = iota // not issued, or not over
	outcomeSettled
	outcomeExpired
	outcomeLeaseLost
)

// status returns how a settlement that comes too late is answered.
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

// outcomeTable issues the numbers of deliveries, and remembers how each ended. Not safe for several goroutines.
//
// Numbers are cut into chunks of consecutive ones, so that a fate needs no key of its own. A chunk is forgotten as a
// whole, Remember after the last of its deliveries was over: a chunk in which one delivery goes on for hours is kept,
// and its 2 KiB with it.
type outcomeTable struct {
	chunks map[uint64]*chunk // by number / chunkIDs
	next   uint64            // the next number to issue
	opened instant           // when the chunk of next took its first number
}

type chunk struct {
	outcomes [chunkIDs / 32]uint64
	open     int     // issued and not over
	last     instant // when the latest of them was over
}

func newOutcomeTable() outcomeTable {
	// The first number is the start of a chunk and not 0, so that no token's digits begin with 0.
	return outcomeTable{chunks: make(map[uint64]*chunk), next: chunkIDs}
}

// issue returns a number that was never issued before.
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

// record notes how a delivery ended. It is called once per number.
func (m *outcomeTable) record(id uint64, f outcome, now instant) {
	c := m.chunks[id/chunkIDs]
	n := id % chunkIDs
	c.outcomes[n/32] |= uint64(f) << (2 * (n % 32))
	c.open--
	c.last = now
}

// forget takes back how a delivery ended.
func (m *outcomeTable) forget(id uint64) {
	if c := m.chunks[id/chunkIDs]; c != nil {
		n := id % chunkIDs
		c.outcomes[n/32] &^= 3 << (2 * (n % 32))
	}
}

// lookup returns how a delivery ended, as long as that is remembered.
func (m *outcomeTable) lookup(id uint64, now instant) outcome {
	c := m.chunks[id/chunkIDs]
	if c == nil || c.expired(now) {
		return outcomeUnknown
	}
	n := id % chunkIDs
	return outcome(c.outcomes[n/32] >> (2 * (n % 32)) & 3)
}

func (c *chunk) expired(now instant) bool { return c.open == 0 && now-c.last >= Remember }

// sweep frees the chunks whose time is over. Their order does not matter.
func (m *outcomeTable) sweep(now instant) {
	for k, c := range m.chunks {
		if c.expired(now) {
			delete(m.chunks, k)
		}
	}
}
