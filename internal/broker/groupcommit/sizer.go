package groupcommit

import (
	"time"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// minSync is the shortest gap between two stored messages that counts as a disk sync. Without a sync, a server
	// stores a small message in about 10 µs.
	minSync = 60 * time.Microsecond
	// perByte is the time allowed for transferring and copying each byte of a message, which corresponds to 100 MB a
	// second.
	perByte = 10 * time.Nanosecond
	// The fixed cost of a group for the server is groupCost plus groupSyncs disk syncs, because the server stages the
	// messages in a separate store. In nats-server 2.15.3, these are five fsyncs and two writes with O_SYNC. Later versions
	// add directorySyncs; see [Disk.SyncsDirectories].
	groupCost      = 3 * time.Millisecond
	groupSyncs     = 7
	directorySyncs = 5
	// maxOpenGroups is the server's default limit on a stream's open groups.
	maxOpenGroups = 50
	// groupWrites is the server's default limit on the messages in a group.
	groupWrites = 1000
	// A group's size is limited to slowLinkBytes, or up to groupBytes on a link that has proven fast. The agent's acks
	// and heartbeats share the connection, and would time out behind a large group on a slow link.
	slowLinkBytes = 512 << 10
	groupBytes    = 4 << 20
	// recoverySingles is how many single writes may be in flight while groups are avoided, provided that answers arrive
	// quickly.
	recoverySingles = 16
	// burstTime limits the total time that the single writes in flight would take if each of them needed a sync.
	burstTime = wire.AnswerWait / 4
	// slowAnswer is the latency above which the server counts as overloaded, usually by the writes of other agents.
	slowAnswer = wire.AnswerWait / 4
)

// Disk is the result of measuring how a server stores a stream's messages. With the zero value, writes are not batched.
type Disk struct {
	// Sync is how long the server waits for its disk after each write. It is 0 if the server does not wait, or if
	// groups would not help.
	Sync time.Duration
	// OneSubject is true if the stream has a per-subject limit, so that each group must have a single subject. The
	// server would check a group with several subjects against the wrong counts, and might stop in the middle of it.
	OneSubject bool
	// SyncsDirectories is true if the server also syncs the directories that it makes for each group.
	SyncsDirectories bool
}

// EstimateSyncTime estimates how long a server's disk sync takes. Its arguments are the server's timestamps of messages
// that were sent back to back, and the size in bytes of the largest of those messages. It returns 0 if the server does
// not sync after each write, or if the timestamps do not show the delay.
func EstimateSyncTime(stored []time.Time, size int) time.Duration {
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

// sizer decides how many writes are sent together as a group (one atomic batch), and how many ungrouped writes can be
// in flight. The zero value has no measurement of the disk, and forms no groups.
type sizer struct {
	Disk
	known     bool // a measurement has succeeded
	clean     int  // about how many consecutive writes were stored; a group has at most half as many
	unstored  int  // consecutive writes that stored nothing
	found     int  // consecutive resent writes that their unanswered group had already stored
	quick     int  // consecutive single writes that were answered within slowAnswer
	linkBytes int  // what the server would store within slowAnswer, at the speed of the last group
	// roundTrip is the shortest time in which a single write was stored, and so an upper bound on the link's delay.
	roundTrip time.Duration
	// suspended disables groups until the next measurement. The server's store was full, so a group could break off
	// midway.
	suspended bool
	// ungroupable is true if enough writes waited for a group, but could not form one. The next group resets it.
	ungroupable bool
}

// recordMeasurement applies the result of a successful measurement of the server's disk. It also allows batching again
// if a full store had suspended it.
func (p *sizer) recordMeasurement(d Disk) {
	if p.Sync == 0 {
		p.clean = 2 * groupWrites
	}
	p.Disk, p.known, p.suspended, p.ungroupable = d, true, false, d.OneSubject
}

// grouping reports whether writes that arrive together are likely to be sent as atomic batches.
func (p *sizer) grouping() bool {
	return p.Sync > 0 && !p.ungroupable && p.maxGroupSize() >= p.minGroupSize()
}

// groupTime returns the fixed time that the server needs for any atomic batch. It does not include the time for the
// individual writes.
func (p *sizer) groupTime() time.Duration {
	if p.SyncsDirectories {
		return groupCost + (groupSyncs+directorySyncs)*p.Sync
	}
	return groupCost + groupSyncs*p.Sync
}

// minGroupSize returns the smallest number of writes for which an atomic batch is faster than sending them one by one.
// p.Sync must not be 0.
func (p *sizer) minGroupSize() int { return int(p.groupTime()/p.Sync) + 1 }

// openingPays reports whether the next group should be opened before its writes have arrived, which costs a second
// round trip. The arguments describe the last group.
func (p *sizer) openingPays(writes, callers int, took time.Duration) bool {
	if p.Sync == 0 {
		return false
	}
	// The lines of a large request arrive together anyway.
	manyCallers := callers >= p.minGroupSize() && callers > writes/2
	fastLink := p.roundTrip < p.groupTime()
	// The server refuses every group while maxOpenGroups are open. It takes the groups of all agents in turn, so the
	// time that a group took shows how many agents are busy.
	fewAgents := took < maxOpenGroups/2*p.groupTime()
	return manyCallers && fastLink && fewAgents
}

// baseSingles returns how many unbatched writes must be in flight to keep the server busy without starving other
// agents. p.Sync must not be 0.
func (p *sizer) baseSingles() int { return int(groupCost/p.Sync) + busyWrites }

// maxGroupSize returns the largest number of writes to put into the next atomic batch.
func (p *sizer) maxGroupSize() int {
	if p.suspended {
		return 0
	}
	return p.clean / 2
}

// maxGroupBytes returns the largest size of the next atomic batch.
func (p *sizer) maxGroupBytes() int { return max(p.linkBytes, slowLinkBytes) }

// recordGroupSpeed records how long the server took to receive and store an atomic batch of the given size.
func (p *sizer) recordGroupSpeed(bytes int, took time.Duration) {
	p.linkBytes = int(min(int64(bytes)*int64(slowAnswer)/int64(max(took, 1)), groupBytes))
}

// maxSingles returns how many unbatched writes are allowed in flight, counting the given write, which is the next to be
// sent. Writes beyond this limit wait, and can form a batch. The limit also keeps the writes of a refused batch from
// being resent all at once, which a slow disk could not answer in time. If the disk has been measured, p.Sync must not
// be 0.
//
// The limit grows during a run of duplicates, because duplicates need no sync. Otherwise it grows only while the server
// answers quickly. Without that rule, the unbatched writes of a few agents could keep the server so busy that every
// batch times out. Each batch would then be resent as even more unbatched writes.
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

// recordLatency records how long an unbatched write waited for its answer. It counts consecutive quick answers, and a
// slow answer resets that count.
func (p *sizer) recordLatency(wait time.Duration) {
	if p.quick++; wait > slowAnswer {
		p.quick = 0
	}
}

// recordRoundTrip records how long it took to store an unbatched write.
func (p *sizer) recordRoundTrip(took time.Duration) {
	if p.roundTrip == 0 || took < p.roundTrip {
		p.roundTrip = took
	}
}

// recordStored records that the given number of writes were stored as new messages. Each such success allows later
// batches to be larger.
func (p *sizer) recordStored(writes int) {
	p.clean, p.unstored, p.found = min(p.clean+writes, 2*groupWrites), 0, 0
}

// recordRecovered records that a resent write turned out to be a duplicate, because the server had stored its batch
// without answering. Such a duplicate does not suggest that the next batch will contain one too. So unlike other
// duplicates, it does not reduce the batch size.
func (p *sizer) recordRecovered() { p.found, p.clean = p.found+1, min(p.clean+1, 2*groupWrites) }

// halve limits the next batch to half the given number of writes. It is called when the server has refused a batch of
// that size because the batch contained a duplicate.
func (p *sizer) halve(writes int) { p.clean = writes }

// avoidGroups turns batching off until enough unbatched writes have succeeded. It is called when a batch has failed for
// a reason that would also make a smaller batch fail.
func (p *sizer) avoidGroups() { p.clean, p.found, p.quick, p.linkBytes = 0, 0, 0, 0 }

// recordNotStored records that an unbatched write failed or was a duplicate. In a batch, that write would have made the
// whole batch fail, so recordNotStored resets the batch size.
func (p *sizer) recordNotStored() { p.clean, p.unstored = 0, p.unstored+1 }
