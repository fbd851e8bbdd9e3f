package queue

import (
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/backlog"
)

// maxPerStep limits how many items of one kind a single call handles, so that the leader stays responsive. Such items
// are expired messages, outdated turns, timers, and the subjects of a listing.
const maxPerStep = 1024

// Read is a request to read from the queue's stream. With a Filter, it asks for up to Max matching messages in order,
// starting at the sequence From. Without a Filter, it asks for the single message From.
type Read struct {
	Filter string // a subject filter, without the queue's prefix
	From   uint64
	Max    int
	Bytes  int    // stop after this many bytes; 0 lets the reader choose
	Last   uint64 // the newest known sequence, at which the read can stop; 0 if unknown
	Sure   bool   // only the stream's leader may answer; Max is 1
	// Stored is the stored time of the single requested message, if it is known. It lets the reader verify a replica's
	// answer without asking the stream's leader.
	Stored time.Time

	ahead *backlog.Read // nil if the read fetches one job again
}

// host adapts the Queue to the callback interfaces of the backlog and the job table.
type host struct{ *Queue }

func (h host) LineOf(subject string) *backlog.Subject { return h.lineOf(subject) }
func (h host) Changed(l *backlog.Subject)             { h.refresh(shareOfLine(l)) }

func shareOfLine(l *backlog.Subject) *share { return l.Owner.(*share) }
func messageOf(m *backlog.Item) *Message    { return m.Value.(*Message) }

// lineOf returns the backlog's list of waiting jobs for a subject. If necessary, it creates that list, and the
// scheduling state for the subject's tenant and priority level.
func (q *Queue) lineOf(subject string) *backlog.Subject {
	name := lineName(&q.def, q.keyed, subject)
	if l := q.backlog.Subject(name); l != nil {
		return l
	}
	a := AddressOf(&q.def, subject)
	if !q.keyed {
		a.Key = ""
	}
	if q.unpool(a.Key) != nil {
		return q.lineOf(subject)
	}
	s := q.shareOf(a.Level, a.Key)
	l := q.backlog.Add(name, classOf(&q.def, subject), a.Level, s)
	s.lines = append(s.lines, l)
	return l
}

// LimitReadAhead sets how many bytes of never-delivered messages may be read ahead. The same limit applies separately
// to the messages that are read again for retries.
func (q *Queue) LimitReadAhead(bytes int) { q.backlog.SetLimit(bytes) }

// ReadsAhead reports whether the queue needs memory for reading ahead, because it has a backlog or holds messages for
// retries.
func (q *Queue) ReadsAhead() bool { return q.backlog.Waiting() > 0 || q.rereads.size > 0 }

// Reads returns the stream reads that the queue needs now. Pass the result of each to [Queue.Got].
func (q *Queue) Reads() []Read {
	q.refreshLockOffers()
	q.locks.readScans()
	reads := q.nextRereads()
	ahead := q.backlog.Reads(q.def.Levels)
	for i := range ahead {
		r := &ahead[i]
		reads = append(reads, Read{Filter: r.Filter, From: r.From, Max: r.Max, Bytes: r.Bytes, Last: r.Last, Sure: r.LeaderOnly, ahead: r})
	}
	return reads
}

// Got passes the queue the result of a read that [Queue.Reads] requested.
//
// Pass true for "complete" if the stream had no further matching message when the read was requested. An answer from a
// replica that might be lagging is not enough to establish that. If the read failed, pass no messages and false, and
// the queue will request the read again.
func (q *Queue) Got(r Read, messages []*Message, complete bool) {
	items := make([]backlog.Item, len(messages))
	for i := len(messages) - 1; i >= 0; i-- { // the newest first, so that each tenant's plan is recorded only once
		m := messages[i]
		q.learnPlan(m.Line, m.Mark(), m.Plan)
		q.watchExpiry(m)
		items[i] = backlog.Item{Seq: m.Seq, Subject: m.Line, Size: m.Size, Value: m}
	}
	if r.ahead == nil {
		q.handleReread(r.From, messages, complete)
		return
	}
	q.backlog.HandleRead(r.ahead, items, complete)
}

// Audit checks that reading the backlog has not skipped any message. It compares the number of messages found with the
// count from the NATS server that leads the stream. If the numbers differ, [Queue.Reads] requests the range again from
// that server, and the skipped messages are delivered late.
func (q *Queue) Audit() { q.backlog.Audit(q.state.Finished.Floor()) }

// TakeWriteOff reports whether [Queue.Audit] has given up searching for a message since the last call, and clears that
// flag. Audit gives up on a message that the stream's counts include, but that no read can find.
func (q *Queue) TakeWriteOff() bool { return q.backlog.TakeWriteOff() }

// freshIn counts the jobs in a level that were never handed out.
func (q *Queue) freshIn(level int) (n int) {
	for _, c := range q.backlog.Classes() {
		if c.Level == level {
			n += c.Waiting()
		}
	}
	return n
}

// uncountWaiting subtracts a message from the counts of waiting jobs, because the message is about to leave the
// backlog. l is the backlog subject that holds it.
func (q *Queue) uncountWaiting(l *backlog.Subject, m *Message) {
	q.backlog.MarkNotWaiting(l, m.Seq)
	if m.Seq <= q.Known() {
		q.addWaiting(m.Line, -1)
	}
}

// dropRemoved discards messages that were read ahead, but whose jobs are no longer waiting, for example because they
// were cancelled. It looks only at the front of the read-ahead buffers of the given share (one tenant's jobs at one
// priority level).
func (q *Queue) dropRemoved(s *share) {
	for _, l := range s.lines {
		for l.Buffered() > 0 && l.Head().Seq <= q.removedUpTo && !q.Waits(l.Head().Seq) {
			q.backlog.Pop(l)
		}
	}
}

// lineName returns the name under which the backlog lists the waiting jobs of a subject. If the queue tracks tenants
// separately (keyed is true), the name is the subject itself. Otherwise it is the filter for the subject's priority
// level, such as "p0.>".
func lineName(def *config.Queue, keyed bool, subject string) string {
	if keyed {
		return subject
	}
	return classOf(def, subject)
}
