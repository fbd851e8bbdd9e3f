package queue

import (
	"cmp"

	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// The message of a job that waits for another attempt is read again shortly before the job starts. A job that is
// backing off keeps no payload in memory. These constants bound the messages that are read again.
const (
	maxRereadMessages  = 4096    // messages in memory or being read
	maxRereadBytes     = 8 << 20 // the total size of those messages
	maxRereadsPerShare = 64      // messages read ahead for one share
	defaultRereadSize  = 1 << 20 // the assumed size of a message, until one has been read
)

// readPending is the placeholder in rereads.fetched for a message whose read is in flight. Its size assumes a large
// message.
var readPending = &Message{Size: maxRereadBytes / maxRereadsPerShare}

// rereads caches messages that the queue has dropped from memory and has to read from the stream again, such as those
// of jobs to be retried. It also records which messages to read next.
type rereads struct {
	fetched       map[uint64]*Message       // by sequence; readPending while the read is in flight
	size          int                       // the total size of fetched, in bytes
	lastSize      int                       // the size of the last message that was read
	pendingShares []*share                  // shares whose next messages are read when memory allows
	needed        [journal.Alone + 1]uint64 // by degree of isolation: the message whose turn has come
	victims       []uint64                  // messages that an eviction needs
	evicting      bool                      // an eviction has needed a message within the last second
}

// reset empties the cache of messages, and forgets which tenants are waiting for their messages to be read ahead.
func (r *rereads) reset() { r.fetched, r.pendingShares, r.size = map[uint64]*Message{}, nil, 0 }

// get returns the cached message seq, or nil if it has not been read again yet.
func (r *rereads) get(seq uint64) *Message {
	if m := r.fetched[seq]; m != readPending {
		return m
	}
	return nil
}

// put caches m under seq, replacing any earlier entry.
func (r *rereads) put(seq uint64, m *Message) {
	r.drop(seq)
	r.fetched[seq] = m
	r.size += m.Size
}

// drop removes the message seq from the cache, if it is there.
func (r *rereads) drop(seq uint64) {
	if m := r.fetched[seq]; m != nil {
		r.size -= m.Size
		delete(r.fetched, seq)
	}
}

// readAhead has the share's next messages read again when memory allows, if it has any that need it.
func (r *rereads) readAhead(s *share) {
	if s.toReread() != 0 && !s.rereadQueued {
		s.rereadQueued = true
		r.pendingShares = append(r.pendingShares, s)
	}
}

// victim returns the cached message of job seq, which was chosen for eviction from the queue. If the message is not
// cached, victim requests a read, and returns the placeholder readPending.
func (r *rereads) victim(seq uint64) *Message {
	r.evicting = true
	if m := r.get(seq); m != nil {
		return m
	}
	r.victims = append(r.victims, seq)
	return readPending
}

// nextRereads returns read requests for the messages that must be fetched from the stream again, such as retries, and
// marks those reads as in flight. A message is always read if its job's turn has come, or if an eviction needs it.
// Other messages are read ahead only within the memory limits, because very many jobs can be requeued at once.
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
	for s := range q.locks.scans {
		if seq := s.toReread(); seq != 0 {
			read(seq)
			q.rereads.readAhead(s)
		}
	}
	for _, seq := range q.rereads.victims {
		if q.rereads.fetched[seq] == nil {
			q.rereads.put(seq, readPending)
			reads = append(reads, Read{From: seq, Max: 1})
		}
	}
	q.rereads.victims = nil
	if q.hasOverdueTimers() { // the pending timers may change which jobs come first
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

// handleReread caches the result of reading a job's message again, either for a retry or because the job was blocked on
// a lock. If the read was complete but found nothing, the message has been deleted from the stream, so the queue drops
// the job.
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
	case complete && j == nil: // a blocked job was deleted from the stream
		q.locks.dropLost(seq)
	case complete:
		q.finish(seq, journal.Purged)
		return
	}
	q.refresh(s)
}
