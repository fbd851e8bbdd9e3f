package groupcommit

import (
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

const (
	// minSync is the shortest wait for the disk that counts as one. Without any, a server stores a small message in about 10 µs.
	minSync = 60 * time.Microsecond
	// perByte is allowed for the transfer and the copying of a message: 100 MB a second.
	perByte = 10 * time.Nanosecond
	// A group costs the server groupCost and groupSyncs waits for the disk, however small it is, because the server stages the messages
	// in a store of their own. In nats-server 2.15.3, the waits are five fsyncs and two writes with O_SYNC.
	groupCost  = 3 * time.Millisecond
	groupSyncs = 7
	// groupWrites is the server's default bound of a group, and groupBytes is what a slow link carries in the time for an answer.
	groupWrites = 1000
	groupBytes  = 512 << 10
	// recoverySingles is how many writes may be under way one by one while groups are avoided.
	recoverySingles = 16
	// burstTime bounds the syncs that they could take together.
	burstTime = wire.AnswerWait / 4
	// slowAnswer is the wait from which a server counts as crowded, usually by the writes of other agents.
	slowAnswer = wire.AnswerWait / 4
)

// Disk is what a measurement has found out about a stream. The zero value gets no groups.
type Disk struct {
	Sync time.Duration // what the server takes for each write; 0 if it does not wait for the disk, or groups would not help
	// OneSubject is true if the stream limits its subjects. The server then checks a group of several subjects against the wrong
	// counts, and may stop in the middle of it.
	OneSubject bool
}

// SyncOf returns how long a server waits for its disk, from the times at which it stored messages of at most size bytes that were sent
// back to back. It returns 0 if the server does not wait, or its clock does not show it.
func SyncOf(stored []time.Time, size int) time.Duration {
	var least time.Duration
	for i := 1; i < len(stored); i++ {
		if gap := stored[i].Sub(stored[i-1]); i == 1 || gap < least {
			least = gap
		}
	}
	least -= time.Duration(size) * perByte
	if least < minSync {
		return 0
	}
	return least
}

// sizer decides how many writes go together. Its zero value knows nothing of the disk, and makes no groups.
type sizer struct {
	Disk
	known     bool // a measurement has succeeded
	clean     int  // about how many writes in a row were stored; a group has at most half as many
	unstored  int  // how many in a row stored nothing
	found     int  // how many writes of an unanswered group in a row were found to be stored
	quick     int  // how many single writes in a row were answered within slowAnswer
	suspended bool // the store was full, and the next group could break off: there is none until the next measurement
	// ungroupable is true if enough writes waited for a group, but could not form one. The next group resets it.
	ungroupable bool
}

// recordMeasurement takes the result of a measurement.
func (p *sizer) recordMeasurement(d Disk) {
	if p.Sync == 0 {
		p.clean = 2 * groupWrites
	}
	p.Disk, p.known, p.suspended, p.ungroupable = d, true, false, d.OneSubject
}

// grouping reports whether a burst of writes is likely to leave in groups.
func (p *sizer) grouping() bool {
	return p.Sync > 0 && !p.ungroupable && p.maxGroupSize() >= p.minGroupSize()
}

// groupTime returns the fixed cost of a group.
func (p *sizer) groupTime() time.Duration { return groupCost + groupSyncs*p.Sync }

// minGroupSize returns the size from which a group is faster than its writes one by one. Sync must not be 0.
func (p *sizer) minGroupSize() int { return int(p.groupTime()/p.Sync) + 1 }

// baseSingles returns how many single writes keep the server busy without crowding out other agents. Sync must not be 0.
func (p *sizer) baseSingles() int { return int(groupCost/p.Sync) + busyWrites }

// maxGroupSize returns the size of the largest group to try.
func (p *sizer) maxGroupSize() int {
	if p.suspended {
		return 0
	}
	return p.clean / 2
}

// maxSingles returns how many single writes may be under way once next is sent. Writes that come meanwhile gather for a group. The bound
// also keeps a refused group from coming back as a burst that a slow disk cannot answer in time. After a measurement, Sync must not be 0.
//
// The bound grows during a run of duplicates, which need no sync. Otherwise it grows only while answers are quick. The single writes of
// a few agents could otherwise keep the server so busy that every group times out, and is repeated as more single writes.
func (p *sizer) maxSingles(next *write) int {
	switch {
	case !p.known:
		return busyWrites + p.quick
	case p.maxGroupSize() >= p.minGroupSize() && next.unknown == nil:
		return p.baseSingles()
	}
	duplicates := p.unstored
	if next.unknown != nil {
		duplicates = p.found
	}
	return max(p.baseSingles(), min(p.baseSingles()+p.quick, recoverySingles), min(duplicates, int(burstTime/p.Sync)))
}

// recordLatency notes how long a single write waited for its answer.
func (p *sizer) recordLatency(wait time.Duration) {
	if p.quick++; wait > slowAnswer {
		p.quick = 0
	}
}

// recordStored notes that writes were stored as new messages.
func (p *sizer) recordStored(writes int) {
	p.clean, p.unstored, p.found = min(p.clean+writes, 2*groupWrites), 0, 0
}

// recordRecovered notes that a write of an unanswered group had been stored. It is no sign that the next group would hold a duplicate.
func (p *sizer) recordRecovered() { p.found, p.clean = p.found+1, min(p.clean+1, 2*groupWrites) }

// halve notes that there is a duplicate among so many writes.
func (p *sizer) halve(writes int) { p.clean = writes }

// avoidGroups notes that a group has failed, and a smaller one would too.
func (p *sizer) avoidGroups() { p.clean, p.found, p.quick = 0, 0, 0 }

// recordNotStored notes a write that stored nothing, and would have spoiled a group.
func (p *sizer) recordNotStored() { p.clean, p.unstored = 0, p.unstored+1 }
