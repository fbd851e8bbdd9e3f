package queue

import (
	"cmp"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

// Jobs that came back are read again shortly before they start. Those that back off keep no payload in memory.
const (
	returnedMessages = 4096    // in memory or being read
	returnedBytes    = 8 << 20 // their size
	returnedAhead    = 64      // of one share
	returnedGuess    = 1 << 20 // the size of one, until one has been read
)

// unread stands for a message that came back and is being read: perhaps a large one.
var unread = &Message{Size: returnedBytes / returnedAhead}

// readAgain reads the next messages of each share that came back, as long as there is room: very many can come back at once.
func (q *Queue) readAgain() (reads []Read) {
	read := func(seq uint64) {
		if q.fetched[seq] == nil && q.isReady(seq) {
			q.fetch(seq, unread)
			reads = append(reads, Read{From: seq, Max: 1})
		}
	}
	for i, seq := range q.needed {
		if seq != 0 {
			read(seq)
			q.needed[i] = 0
		}
	}
	if q.sizing != 0 && q.fetched[q.sizing] == nil {
		q.fetch(q.sizing, unread)
		reads = append(reads, Read{From: q.sizing, Max: 1})
	}
	q.sizing = 0
	if q.overdue() { // it is not known yet which ones come first
		return reads
	}
	limit := min(returnedBytes, q.backlog.Limit())
	most := min(returnedMessages, limit/cmp.Or(q.usual, returnedGuess))
	for len(q.missing) > 0 && len(q.fetched) < most && q.size < limit {
		s := q.missing[0]
		q.missing, s.missing = q.missing[1:], false
		left := min(max(most/max(len(q.shares), 1), 1), returnedAhead)
		for seq := s.returned(); seq != 0 && left > 0; seq = s.jobs.NextReady(journal.Shared, seq) {
			read(seq)
			left--
		}
	}
	return reads
}

func (q *Queue) isReady(seq uint64) bool {
	j := q.jobs.Get(seq)
	return j != nil && j.State == jobs.Ready
}

// reread returns a message that came back; nil until it has been read again.
func (q *Queue) reread(seq uint64) *Message {
	if m := q.fetched[seq]; m != unread {
		return m
	}
	return nil
}

// fetch keeps a message that came back.
func (q *Queue) fetch(seq uint64, m *Message) {
	q.letGo(seq)
	q.fetched[seq] = m
	q.size += m.Size
}

// letGo forgets it.
func (q *Queue) letGo(seq uint64) {
	if m := q.fetched[seq]; m != nil {
		q.size -= m.Size
		delete(q.fetched, seq)
	}
}

// gotOne takes a message that came back.
func (q *Queue) gotOne(seq uint64, messages []*Message, complete bool) {
	q.letGo(seq)
	j := q.jobs.Get(seq)
	switch {
	case j == nil || j.State != jobs.Ready && j.State != jobs.BackingOff:
		return
	case len(messages) > 0:
		q.fetch(seq, messages[0])
		q.usual = messages[0].Size
	case complete: // somebody removed it
		q.finish(seq, journal.Purged)
		return
	}
	q.refresh(shareOfJob(j))
}
