package queue

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// Newcomer is a message for which there is no room.
type Newcomer struct {
	Line     string `json:"line"`
	Size     int    `json:"size"`
	Messages int    `json:"messages"` // that must go
	Bytes    int    `json:"bytes"`    // that must go
	SameLine bool   `json:"same_line,omitempty"`
}

// Verdict says whether there can be room.
type Verdict int

// What came of looking for victims.
const (
	Victims   Verdict = iota
	Unread            // the next one has to be read first: see Reads
	Ranked            // all that waits ranks above the newcomer
	AllInHand         // nothing waits
)

// Evictable chooses the messages that make room for a newcomer: the oldest waiting messages of the lowest level, and none that rank
// above it. A returned message waits like any other, also during its backoff. Nothing is decided.
func (q *Queue) Evictable(now time.Time, n Newcomer) ([]*Message, Verdict) {
	q.Due(now)
	own := AddressOf(&q.def, n.Line)
	var victims []*Message
	bytes, above := 0, false
	for level := q.def.Levels - 1; level >= 0; level-- {
		next, returned := map[*line]int{}, q.returnedAt(level, n)
		for len(victims) < n.Messages || bytes < n.Bytes {
			l, m := q.oldestAfter(level, next, n)
			if l == nil && len(returned) == 0 {
				break
			}
			if level < own.Level {
				above = true
				break
			}
			switch {
			case len(returned) > 0 && (l == nil || m != nil && returned[0] < m.Seq || m == nil && returned[0] <= l.seen()):
				m, returned = q.returnedVictim(returned[0], n), returned[1:]
			case m == nil:
				q.want(l)
			default:
				next[l]++
			}
			if m == nil {
				return nil, Unread
			}
			victims, bytes = append(victims, m), bytes+m.Size
		}
	}
	switch {
	case len(victims) >= n.Messages && bytes >= n.Bytes:
		for _, m := range victims {
			q.letGo(m.Seq)
		}
		return victims, Victims
	case above:
		return nil, Ranked
	}
	return nil, AllInHand
}

// returnedAt lists the returned messages of a level that could make room for a newcomer, the oldest first.
func (q *Queue) returnedAt(level int, n Newcomer) (seqs []uint64) {
	for seq, b := range q.state.Back { // sorted below
		if b.Final == "" && q.lineOf(b.Line).share.level == level && (!n.SameLine || b.Line == n.Line) {
			seqs = append(seqs, seq)
		}
	}
	slices.Sort(seqs)
	return seqs
}

// returnedVictim describes a returned message. It returns nil when its size matters and has to be read first.
func (q *Queue) returnedVictim(seq uint64, n Newcomer) *Message {
	line := q.state.Back[seq].Line
	if m := q.fetched[seq]; m != nil && m != unread {
		return m
	}
	if n.Bytes == 0 {
		return &Message{Seq: seq, Line: line}
	}
	q.lineOf(line).class.sizing = seq
	return nil
}

// giveUpReturned gives up a returned message, which keeps its attempts and its last error.
func (q *Queue) giveUpReturned(seq uint64, why string) {
	b := q.state.Back[seq]
	s := q.lineOf(b.Line).share
	q.decide(journal.Op{Kind: journal.Back, Seq: seq, Line: b.Line, Attempt: b.Attempt, Why: b.Why, Final: why, Plain: b.Plain})
	q.refresh(s)
}

// oldestAfter returns the line with the oldest waiting message of a level, behind those that were chosen already, and the message if it
// was read.
func (q *Queue) oldestAfter(level int, next map[*line]int, n Newcomer) (first *line, m *Message) {
	var at uint64
	for _, l := range q.lines { // the least of all; of equal bounds any will do
		if l.share.level != level || n.SameLine && l.name != n.Line {
			continue
		}
		i := l.head + next[l]
		for i < len(l.read) && q.swept && !q.Waits(l.read[i].Seq) {
			i++
			next[l]++
		}
		bound, found := uint64(0), (*Message)(nil)
		if i < len(l.read) {
			bound, found = l.read[i].Seq, l.read[i]
		} else if l.unread() {
			bound = l.seen() + 1
		} else {
			continue
		}
		if first == nil || bound < at || bound == at && l.name < first.name {
			first, at, m = l, bound, found
		}
	}
	return first, m
}

// DeadLetter gives up a message that waits, for instance because it is evicted and dead letters are kept of those.
func (q *Queue) DeadLetter(m *Message, why string) {
	if b, back := q.state.Back[m.Seq]; back && b.Final == "" {
		q.giveUpReturned(m.Seq, why)
	}
	if !q.Waits(m.Seq) {
		return
	}
	l := q.lineOf(m.Line)
	l.count(-1)
	q.swept = q.buffered > 0
	q.decideOn(m, journal.Op{Kind: journal.Back, Seq: m.Seq, Line: m.Line, Final: why, Plain: m.ID == ""})
	q.refresh(l.share)
}
