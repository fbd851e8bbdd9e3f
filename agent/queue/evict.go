package queue

import (
	"iter"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/backlog"
	"github.com/fairlead/fairlead/agent/internal/jobs"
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
	Freed             // a job has just expired, which may have made the room
)

// Evictable chooses the messages that make room for a newcomer: the oldest waiting messages of the lowest level, and none that rank
// above it. A returned message waits like any other, also during its backoff. No eviction is decided.
func (q *Queue) Evictable(now time.Time, n Newcomer) ([]*Message, Verdict) {
	finished := q.state.Remains.Len()
	if q.Due(now); q.state.Remains.Len() > finished {
		q.backlog.Unpin()
		return nil, Freed
	}
	q.rereads.victims = nil
	e := eviction{Newcomer: n, level: AddressOf(&q.def, n.Line).Level}
	verdict := AllInHand
	for level := q.def.Levels - 1; level >= 0 && verdict == AllInHand; level-- {
		verdict = q.evictAt(level, &e)
	}
	if len(q.rereads.victims) > 0 { // their sizes are only guesses so far
		verdict = Unread
	}
	if verdict != Unread {
		q.backlog.Unpin()
	}
	if verdict != Victims {
		return nil, verdict
	}
	return e.victims, verdict
}

// eviction is a search for victims.
type eviction struct {
	Newcomer
	level      int // the newcomer's
	victims    []*Message
	freedBytes int // bytes
}

// evictAt adds the victims of one level, merging fresh, blocked and returned messages by age. AllInHand means that the level has no more.
func (q *Queue) evictAt(level int, e *eviction) Verdict {
	var only *backlog.Line
	returned := q.jobs.Returned(level)
	nextAside := func(after uint64) uint64 { return q.backlog.NextAside(level, after) }
	if e.SameLine {
		only = q.backlog.Line(e.Line)
		if only == nil || level != e.level {
			return AllInHand
		}
		returned, nextAside = slices.Values(q.oldestReturned(only, e.Messages)), only.NextAside
	}
	fresh := q.backlog.Walk(level, only)
	nextReturned, stop := iter.Pull(returned)
	defer stop()
	back, isBack := nextReturned()
	aside := nextAside(0)
	for len(e.victims) < e.Messages || e.freedBytes < e.Bytes {
		var m *Message
		switch item, seq, isFresh := fresh.Peek(); {
		case !isFresh && !isBack && aside == 0:
			return AllInHand
		case level < e.level:
			return Ranked
		case aside != 0 && (!isFresh || aside <= seq) && (!isBack || aside < back):
			m, aside = q.rereads.victim(aside), nextAside(aside)
		case isBack && (!isFresh || back <= seq):
			m = q.returnedVictim(back, e.Newcomer)
			back, isBack = nextReturned()
		case item == nil:
			fresh.Fetch()
		default:
			m = messageOf(item)
			fresh.Next()
		}
		if m == nil {
			return Unread
		}
		e.victims = append(e.victims, m)
		e.freedBytes += m.Size
	}
	return Victims
}

// oldestReturned lists at least the n oldest returned messages of a line, if it has so many.
func (q *Queue) oldestReturned(l *backlog.Line, n int) (seqs []uint64) {
	for _, state := range []jobs.State{jobs.Ready, jobs.BackingOff} {
		end := len(seqs) + n
		for seq := range shareOfLine(l).jobs.Ascend(state, 0) {
			if len(seqs) == end {
				break
			}
			if q.jobs.SubjectOf(seq) == l.Name {
				seqs = append(seqs, seq)
			}
		}
	}
	slices.Sort(seqs)
	return seqs
}

// returnedVictim describes a returned message. It has that read first if its size matters.
func (q *Queue) returnedVictim(seq uint64, n Newcomer) *Message {
	if n.Bytes == 0 && q.rereads.get(seq) == nil {
		return &Message{Seq: seq, Line: q.state.Back[seq].Line}
	}
	return q.rereads.victim(seq)
}

// giveUpReturned gives up a returned message, which keeps its attempts and its last error.
func (q *Queue) giveUpReturned(seq uint64, why string) {
	b := q.state.Back[seq]
	s := shareOfLine(q.lineOf(b.Line))
	q.decide(journal.Op{Kind: journal.Back, Seq: seq, Line: b.Line, Attempt: b.Attempt, Why: b.Why, Final: why, Plain: b.Plain})
	q.refresh(s)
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
	q.uncountWaiting(l, m)
	q.removedUpTo = max(q.removedUpTo, m.Seq)
	q.decideOn(m, journal.Op{Kind: journal.Back, Seq: m.Seq, Line: m.Line, Final: why, Plain: m.ID == ""})
	q.refresh(shareOfLine(l))
}
