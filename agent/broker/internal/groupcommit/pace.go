package groupcommit

import (
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

const (
	// leastSync is the shortest wait for the disk that counts as one. Without any, a server stores a small message in about 10 µs.
	leastSync = 60 * time.Microsecond
	// perByte is allowed for the transfer and the copying of a message: 100 MB a second.
	perByte = 10 * time.Nanosecond
	// A group costs the server groupCost and groupSyncs waits for the disk, however small it is, because the server stages the messages
	// in a store of their own. In nats-server 2.15.3, the waits are five fsyncs and two writes with O_SYNC.
	groupCost  = 3 * time.Millisecond
	groupSyncs = 7
	// groupWrites is the server's default bound of a group, and groupBytes is what a slow link carries in the time for an answer.
	groupWrites = 1000
	groupBytes  = 512 << 10
	// leastSingles is how many writes may be under way one by one while groups are avoided.
	leastSingles = 16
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
	if least < leastSync {
		return 0
	}
	return least
}

// pace decides how many writes go together. Its zero value knows nothing of the disk, and makes no groups.
type pace struct {
	Disk
	known    bool // a measurement has succeeded
	clean    int  // about how many writes in a row were stored; a group has at most half as many
	unstored int  // how many in a row stored nothing
	found    int  // how many writes of an unanswered group in a row were found to be stored
	quick    int  // how many single writes in a row were answered within slowAnswer
	resting  bool // the store was full, and the next group could break off: there is none until the next measurement
	// ungroupable is true if enough writes waited for a group, but could not form one. The next group resets it.
	ungroupable bool
}

// measured takes the result of a measurement.
func (p *pace) measured(d Disk) {
	if p.Sync == 0 {
		p.clean = 2 * groupWrites
	}
	p.Disk, p.known, p.resting, p.ungroupable = d, true, false, d.OneSubject
}

// grouping reports whether a burst of writes is likely to leave in groups.
func (p *pace) grouping() bool { return p.Sync > 0 && !p.ungroupable && p.largest() >= p.smallest() }

// groupTime returns the fixed cost of a group.
func (p *pace) groupTime() time.Duration { return groupCost + groupSyncs*p.Sync }

// smallest returns the size from which a group is faster than its writes one by one. Sync must not be 0.
func (p *pace) smallest() int { return int(p.groupTime()/p.Sync) + 1 }

// fewSingles returns how many single writes keep the server busy without crowding out other agents. Sync must not be 0.
func (p *pace) fewSingles() int { return int(groupCost/p.Sync) + busy }

// largest returns the size of the largest group to try.
func (p *pace) largest() int {
	if p.resting {
		return 0
	}
	return p.clean / 2
}

// singles returns how many single writes may be under way once next is sent. Writes that come meanwhile gather for a group. The bound
// also keeps a refused group from coming back as a burst that a slow disk cannot answer in time. After a measurement, Sync must not be 0.
//
// The bound grows during a run of duplicates, which need no sync. Otherwise it grows only while answers are quick. The single writes of
// a few agents could otherwise keep the server so busy that every group times out, and is repeated as more single writes.
func (p *pace) singles(next *write) int {
	switch {
	case !p.known:
		return busy + p.quick
	case p.largest() >= p.smallest() && next.doubt == nil:
		return p.fewSingles()
	}
	duplicates := p.unstored
	if next.doubt != nil {
		duplicates = p.found
	}
	return max(p.fewSingles(), min(p.fewSingles()+p.quick, leastSingles), min(duplicates, int(burstTime/p.Sync)))
}

// answered notes how long a single write waited for its answer.
func (p *pace) answered(wait time.Duration) {
	if p.quick++; wait > slowAnswer {
		p.quick = 0
	}
}

// stored notes that writes were stored as new messages.
func (p *pace) stored(writes int) {
	p.clean, p.unstored, p.found = min(p.clean+writes, 2*groupWrites), 0, 0
}

// recovered notes that a write of an unanswered group had been stored. It is no sign that the next group would hold a duplicate.
func (p *pace) recovered() { p.found, p.clean = p.found+1, min(p.clean+1, 2*groupWrites) }

// halve notes that there is a duplicate among so many writes.
func (p *pace) halve(writes int) { p.clean = writes }

// avoid notes that a group has failed, and a smaller one would too.
func (p *pace) avoid() { p.clean, p.found, p.quick = 0, 0, 0 }

// spared notes a write that stored nothing, and would have spoiled a group.
func (p *pace) spared() { p.clean, p.unstored = 0, p.unstored+1 }
