package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/backlog"
	"github.com/fairlead/fairlead/config"
)

// maxPerStep bounds how many items of one kind a call handles: expired messages, outdated turns, timers, subjects of a listing.
const maxPerStep = 1024

// Read says what to read from the stream: messages that a filter covers, in order, from a sequence on; or, without a filter, the
// one with that sequence.
type Read struct {
	Filter string // subjects behind the queue's prefix
	From   uint64
	Max    int
	Bytes  int    // no further message is wanted once so many bytes have come; 0: the reader chooses
	Last   uint64 // who has read this sequence need not ask whether there are more; 0: unknown
	Sure   bool   // only the stream's leader may answer; Max is 1
	// Stored is when the one message that is wanted was stored, if that is known. It spares asking the stream's leader.
	Stored time.Time

	ahead *backlog.Read // nil: of a returned message
}

// host is the queue as its backlog and its table of jobs see it.
type host struct{ *Queue }

func (h host) LineOf(subject string) *backlog.Line { return h.lineOf(subject) }
func (h host) Changed(l *backlog.Line)             { h.refresh(shareOfLine(l)) }

func shareOfLine(l *backlog.Line) *share { return l.Owner.(*share) }
func messageOf(m *backlog.Item) *Message { return m.Value.(*Message) }

// lineOf returns the line of a subject, and makes it if there is none.
func (q *Queue) lineOf(subject string) *backlog.Line {
	name := lineName(&q.def, q.keyed, subject)
	if l := q.backlog.Line(name); l != nil {
		return l
	}
	a := AddressOf(&q.def, subject)
	if !q.keyed {
		a.Key = ""
	}
	s := q.shareOf(a.Level, a.Key)
	l := q.backlog.Add(name, classOf(&q.def, subject), a.Level, s)
	s.lines = append(s.lines, l)
	return l
}

// LimitReadAhead sets how many bytes of waiting messages may be read ahead, and again as many of returned ones.
func (q *Queue) LimitReadAhead(bytes int) { q.backlog.SetLimit(bytes) }

// ReadsAhead reports whether the queue has a use for memory to read ahead.
func (q *Queue) ReadsAhead() bool { return q.backlog.Waiting() > 0 || q.rereads.size > 0 }

// Reads returns the reads that the queue needs now. Answer each with [Queue.Got].
func (q *Queue) Reads() []Read {
	q.refreshLockOffers()
	q.locks.readScans()
	reads := q.nextRereads()
	ahead := q.backlog.Reads(q.def.Levels)
	for i := range ahead {
		r := &ahead[i]
		reads = append(reads, Read{Filter: r.Filter, From: r.From, Max: r.Max, Bytes: r.Bytes, Last: r.Last, Sure: r.Sure, ahead: r})
	}
	return reads
}

// Got takes the result of a read. complete is true when the stream had nothing more for it at the time when it was asked for;
// a replica that may be behind does not know that. When nothing is known, because the read failed, it is false and there are
// no messages: the read is asked for again.
func (q *Queue) Got(r Read, messages []*Message, complete bool) {
	items := make([]backlog.Item, len(messages))
	for i := len(messages) - 1; i >= 0; i-- { // the newest first, so that each tenant's plan is decided once
		m := messages[i]
		q.learnPlan(m.Line, m.Mark(), m.Plan)
		q.watchExpiry(m)
		q.locks.noteMessage(m)
		items[i] = backlog.Item{Seq: m.Seq, Subject: m.Line, Size: m.Size, Value: m}
	}
	if r.ahead == nil {
		q.handleReread(r.From, messages, complete)
		return
	}
	q.backlog.Got(r.ahead, items, complete)
}

// Audit compares what was read with what the stream's leader says it holds. Where they differ, [Queue.Reads] searches the range at
// the stream's leader, and skipped messages are delivered late.
func (q *Queue) Audit() { q.backlog.Audit(q.state.Finished.Floor()) }

// TakeWriteOff reports whether an audit has given up on a message since the last call: it was counted, but no read finds it.
func (q *Queue) TakeWriteOff() bool { return q.backlog.TakeWriteOff() }

// freshIn is how many messages of a level were never handed out.
func (q *Queue) freshIn(level int) (n int) {
	for _, c := range q.backlog.Classes() {
		if c.Level == level {
			n += c.Waiting()
		}
	}
	return n
}

// uncountWaiting takes a message that is about to stop waiting out of the counts.
func (q *Queue) uncountWaiting(l *backlog.Line, m *Message) {
	q.backlog.Left(l, m.Seq)
	if m.Seq <= q.Known() {
		q.addWaiting(m.Line, -1)
	}
}

// dropRemoved takes messages off the front of a share's lines that were removed while they were in memory.
func (q *Queue) dropRemoved(s *share) {
	for _, l := range s.lines {
		for l.Buffered() > 0 && l.Head().Seq <= q.removedUpTo && !q.Waits(l.Head().Seq) {
			q.backlog.Pop(l)
		}
	}
}

// lineName returns the name of the line that a subject belongs to.
func lineName(def *config.Queue, keyed bool, subject string) string {
	if keyed {
		return subject
	}
	return classOf(def, subject)
}
