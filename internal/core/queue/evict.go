package queue

import (
	"iter"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/backlog"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// Newcomer describes a message that cannot be published because the queue is full, and how much must be evicted for it.
type Newcomer struct {
	Line     string `json:"line"`
	Size     int    `json:"size"`
	Messages int    `json:"messages"` // how many messages must be evicted
	Bytes    int    `json:"bytes"`    // how many bytes must be freed
	SameLine bool   `json:"same_line,omitempty"`
	// SameKey widens SameLine to all levels of the tenant, and accepts fewer jobs than Messages.
	SameKey bool `json:"same_key,omitempty"`
	// Lines has the subject of each message, if there are several. A leader may make room for only the first few.
	Lines []string `json:"lines,omitempty"`
	// Reclaims is for a message that may evict only where [storage.HoldsWholeRing], and only from another tenant that is
	// beyond its share.
	Reclaims bool `json:"reclaims,omitempty"`
}

// Verdict is the result of searching for jobs to evict from a full queue.
type Verdict int

// The results of [Queue.Evictable]. Victims means that enough jobs to evict were found.
const (
	Victims   Verdict = iota
	Unread            // the next candidate has to be read first: see [Queue.Reads]
	Ranked            // the remaining jobs have a higher priority than the new message
	AllInHand         // no more jobs are waiting
	Freed             // a job has just expired, which may have freed enough space
)

// Evictable chooses the jobs to evict so that the new message n fits. It chooses the oldest waiting jobs of the lowest
// level, and never a job with a higher priority than n. A job that waits for a retry is a candidate too, even during
// its backoff, but one whose pause protects it is not. Evictable only chooses the jobs; the caller evicts them.
//
// If tenants share the queue's storage, ring.go has the rule for max_messages.
func (q *Queue) Evictable(now time.Time, n Newcomer) ([]*Message, Verdict) {
	finished := q.state.Remains.Len()
	if q.Due(now); q.state.Remains.Len() > finished {
		q.backlog.Unpin()
		return nil, Freed
	}
	q.rereads.victims = nil
	victims, verdict := q.chooseVictims(n)
	if len(q.rereads.victims) > 0 { // the sizes of unread messages are only estimates
		verdict = Unread
	}
	if verdict != Unread {
		q.backlog.Unpin()
	}
	if verdict != Victims {
		return nil, verdict
	}
	return victims, verdict
}

func (q *Queue) chooseVictims(n Newcomer) ([]*Message, Verdict) {
	if q.EvictsFromLargest(n) {
		return q.evictShared(n)
	}
	at := AddressOf(&q.def, n.Line)
	if n.SameLine {
		q.unpool(at.Key)
	}
	e := eviction{Newcomer: n, key: at.Key, level: at.Level}
	verdict := q.searchVictims(&e)
	if n.SameKey && verdict != Unread && len(e.victims) > 0 {
		verdict = Victims
	}
	return e.victims, verdict
}

// searchVictims adds jobs to e.victims, from the lowest level upwards.
func (q *Queue) searchVictims(e *eviction) Verdict {
	verdict := AllInHand
	for level := q.def.Levels - 1; level >= 0 && verdict == AllInHand; level-- {
		for _, only := range q.evictableLines(level, e) {
			if verdict == AllInHand {
				verdict = q.evictAt(level, only, e)
			}
		}
	}
	return verdict
}

// eviction is the state of one search for jobs to evict.
type eviction struct {
	Newcomer
	key        string // with SameKey, the tenant whose jobs are evicted
	level      int    // the highest level that may lose a job
	victims    []*Message
	freedBytes int // the total size of victims
}

// evictableLines returns the subjects of a level from which jobs may be evicted. A nil element stands for all of them.
func (q *Queue) evictableLines(level int, e *eviction) []*backlog.Subject {
	switch own, s := q.backlog.Subject(e.Line), q.shares[shareKey{level, e.key}]; {
	case !e.SameLine:
		return []*backlog.Subject{nil}
	case e.SameKey && q.keyed && s != nil:
		return s.lines
	case own != nil && level == e.level:
		return []*backlog.Subject{own}
	}
	return nil
}

// evictAt chooses waiting jobs of one priority level to evict, and adds them to e.victims until the new message fits.
// It chooses the oldest jobs first, whether they are in the backlog, blocked on a lock, or waiting for another attempt.
// It returns the verdict AllInHand if the level has no more waiting jobs and the message still does not fit.
func (q *Queue) evictAt(level int, only *backlog.Subject, e *eviction) Verdict {
	returned := q.jobs.Returned(level)
	nextAside := func(after uint64) uint64 { return q.backlog.NextAside(level, after) }
	if only != nil {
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
		case isBack && q.isProtected(back):
			back, isBack = nextReturned()
			continue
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

// oldestReturned returns the sequences of the oldest jobs on the given subject that wait for another attempt, in
// ascending order. The result includes at least the n oldest such jobs, or all of them if there are fewer.
func (q *Queue) oldestReturned(l *backlog.Subject, n int) (seqs []uint64) {
	for _, state := range []jobs.State{jobs.Ready, jobs.BackingOff} {
		end := len(seqs) + n
		for seq := range shareOfLine(l).jobs.Ascend(state, 0) {
			if len(seqs) == end {
				break
			}
			if q.jobs.SubjectOf(seq) == l.Name && !q.isProtected(seq) {
				seqs = append(seqs, seq)
			}
		}
	}
	slices.Sort(seqs)
	return seqs
}

// returnedVictim returns the message of a requeued job that was chosen for eviction. If the message is not in memory,
// the result depends on the limit that the queue has reached:
//
//   - If the eviction has to free a number of bytes, the message's size matters. returnedVictim requests a read, and
//     returns the placeholder readPending.
//   - Otherwise it returns a message that has only the sequence and the subject.
func (q *Queue) returnedVictim(seq uint64, n Newcomer) *Message {
	if n.Bytes == 0 && q.rereads.get(seq) == nil {
		return &Message{Seq: seq, Line: q.state.Back[seq].Line}
	}
	return q.rereads.victim(seq)
}

// giveUpReturned marks a job that waits for another attempt as permanently failed, with the given reason. The job keeps
// its attempt count and its last error.
func (q *Queue) giveUpReturned(seq uint64, why string) {
	b := q.state.Back[seq]
	s := shareOfLine(q.lineOf(b.Line))
	q.decide(journal.Op{Kind: journal.Back, Seq: seq, Line: b.Line, Attempt: b.Attempt, Why: b.Why, Final: why, Plain: b.Plain})
	q.refresh(s)
}

// DeadLetter marks a waiting job as permanently failed, so that it becomes a dead letter with the given reason. It is
// used, for example, when a queue keeps evicted jobs as dead letters. DeadLetter does nothing if the job is not
// waiting.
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
	op := journal.Op{Kind: journal.Back, Seq: m.Seq, Line: m.Line, Final: why, Plain: m.ID == ""}
	if why == api.DeadRevived {
		op.Until, op.Why = q.now, "NATS brought this job back; it has probably run or ended" // short enough for the journal
	}
	q.decideOn(m, op)
	q.refresh(shareOfLine(l))
}
