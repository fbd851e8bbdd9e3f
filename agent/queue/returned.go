package queue

import (
	"cmp"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

// Jobs that came back are read again shortly before they start. Those that back off keep no payload in memory.
const (
	maxRereadMessages  = 4096    // in memory or being read
	maxRereadBytes     = 8 << 20 // their size
	maxRereadsPerShare = 64      // of one share
	defaultRereadSize  = 1 << 20 // the size of one, until one has been read
)

// readPending stands for a message that came back and is being read: perhaps a large one.
var readPending = &Message{Size: maxRereadBytes / maxRereadsPerShare}

// rereads holds the messages of the jobs that came back, and says which ones to read next.
type rereads struct {
	fetched       map[uint64]*Message       // messages that were read again, or are unread
	size          int                       // of those, in bytes
	lastSize      int                       // the size of the last one that was read
	pendingShares []*share                  // shares whose next messages are to be read when there is room
	needed        [journal.Alone + 1]uint64 // by isolation: a message whose turn it is
	victims       []uint64                  // messages that an eviction needs
	evicting      bool                      // an eviction has needed some within the last second
}

// reset forgets all messages.
func (r *rereads) reset() { r.fetched, r.pendingShares, r.size = map[uint64]*Message{}, nil, 0 }

// get returns a message that came back; nil until it has been read again.
func (r *rereads) get(seq uint64) *Message {
	if m := r.fetched[seq]; m != readPending {
		return m
	}
	return nil
}

// put keeps a message that came back.
func (r *rereads) put(seq uint64, m *Message) {
	r.drop(seq)
	r.fetched[seq] = m
	r.size += m.Size
}

// drop forgets a message that came back.
func (r *rereads) drop(seq uint64) {
	if m := r.fetched[seq]; m != nil {
		r.size -= m.Size
		delete(r.fetched, seq)
	}
}

// victim returns a message that is to be evicted. If that has to be read first, it asks for it and returns unread.
func (r *rereads) victim(seq uint64) *Message {
	r.evicting = true
	if m := r.get(seq); m != nil {
		return m
	}
	r.victims = append(r.victims, seq)
	return readPending
}

// nextRereads reads the next messages of each share that came back, as long as there is room: very many can come back at once.
func (q *Queue) nextRereads() (reads []Read) {
	read := func(seq uint64) {
		if q.rereads.fetched[seq] == nil && (q.jobs.IsReady(seq) || q.locks.table.IsBlocked(seq)) {
			q.rereads.put(seq, readPending)
			reads = append(reads, Read{From: seq, Max: 1})
		}
	}
	for i, seq := range q.rereads.needed {
		if seq != 0 {
			read(seq)
			q.rereads.needed[i] = 0
		}
	}
	for _, seq := range q.rereads.victims {
		if q.rereads.fetched[seq] == nil {
			q.rereads.put(seq, readPending)
			reads = append(reads, Read{From: seq, Max: 1})
		}
	}
	q.rereads.victims = nil
	if q.hasOverdueTimers() { // it is not known yet which ones come first
		return reads
	}
	limit := min(maxRereadBytes, q.backlog.Limit())
	most := min(maxRereadMessages, limit/cmp.Or(q.rereads.lastSize, defaultRereadSize))
	for len(q.rereads.pendingShares) > 0 && len(q.rereads.fetched) < most && q.rereads.size < limit {
		s := q.rereads.pendingShares[0]
		q.rereads.pendingShares, s.rereadQueued = q.rereads.pendingShares[1:], false
		left := min(max(most/max(len(q.shares), 1), 1), maxRereadsPerShare)
		for seq := s.firstReturned(); seq != 0 && left > 0; seq = s.jobs.NextReady(journal.Shared, seq) {
			read(seq)
			left--
		}
		for seq := range q.locks.table.Upcoming(s.locks) {
			if left--; left < 0 {
				break
			}
			read(seq)
		}
	}
	return reads
}

// handleReread takes a message that came back, or that was set aside for its lock.
func (q *Queue) handleReread(seq uint64, messages []*Message, complete bool) {
	q.rereads.drop(seq)
	var s *share
	j, group := q.jobs.Get(seq), q.locks.table.GroupOf(seq)
	switch {
	case j != nil && (j.State == jobs.Ready || j.State == jobs.BackingOff):
		s = shareOfJob(j)
	case group != nil:
		s = group.Owner.(*share)
	default:
		return
	}
	switch {
	case len(messages) > 0:
		q.rereads.put(seq, messages[0])
		q.rereads.lastSize = messages[0].Size
	case complete && j == nil: // somebody removed it
		q.locks.dropLost(seq)
	case complete:
		q.finish(seq, journal.Purged)
		return
	}
	q.refresh(s)
}
