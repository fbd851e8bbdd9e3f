package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/backlog"
	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// spread is how far back from its end a stream is worth being searched for the finished messages of a level: that takes the server 100
	// to 300 ms, and nobody can read or publish meanwhile.
	spread = 300_000
	// marksEvery is how often the queue notes how far the stream had come.
	marksEvery = 5 * time.Second
)

// Size is how many messages are stored, finished ones included, as far as is known.
func (q *Queue) Size() int {
	return q.state.Remains.Len() + len(q.state.Out) + len(q.state.Back) + q.backlog.Waiting()
}

// Litter is how many finished messages may stay in the stream among unfinished ones. Once all older ones are finished as well, it costs next
// to nothing to remove them; before, as much as to deliver them.
type Litter struct {
	Some int // are not worth a thought; the next leader can read through five times as many
	Most int // of all
	// NoPurges has all of them deleted one by one: a purge could remove jobs that only another replica has.
	NoPurges bool
}

// several is how many are too many beside so many other messages.
func (l Litter) several(others int) int { return max(l.Some, min(others/2, 5*l.Some)) }

// Clean decides what to remove from the stream now: everything below the oldest unfinished message, and then what is too much litter: the
// finished messages of a level or a subject that come before its unfinished ones, or up to batch single ones. A message
// with an id stays for the queue's dedup_window, and any message until the scan for sources has passed it, unless all are to go. The
// result is no [journal.Clean] when there is nothing to do; more tells that there is more to do right after it.
func (q *Queue) Clean(now time.Time, all bool, litter Litter, batch int) (op journal.Op, more bool) {
	if n := len(q.marks); n == 0 || now.Sub(q.marks[n-1].At) >= marksEvery {
		q.marks = append(q.marks, journal.Mark{Seq: q.Known(), At: now})
	}
	if !q.HasListing() {
		return op, false
	}
	q.sources.Flush()
	n := q.state.Remains.Len()
	if q.peak = max(q.peak, q.Size()-n); n == 0 {
		q.peak, q.purges = q.Size(), nil
		return op, false
	}
	free := q.forgotten(now)
	needed := func(seq uint64, m journal.Remain) bool {
		return !all && (!m.Plain && seq > free || !q.sources.Scanned(seq))
	}
	q.siftErased(now, needed)
	erased := q.cleanErased(all, !litter.NoPurges, batch)
	if erased.Kind != journal.Clean || q.erasures.overwrote { // overwriting is slow, so it takes turns with the rest
		awaited := q.awaitsOverwriting(journal.InstantOf(now))
		kept := func(seq uint64, m journal.Remain) bool { return needed(seq, m) || !all && awaited(seq, m.Line) }
		op, more = q.cleanUsual(kept, all, litter, batch)
	}
	if op.Kind != journal.Clean {
		op = erased
	}
	q.erasures.overwrote = op.Overwrite
	if op.Kind == journal.Clean {
		q.decide(op)
	}
	return op, more || erased.Kind == journal.Clean
}

// cleanUsual chooses everything below the oldest message that has to stay, or else litter.
func (q *Queue) cleanUsual(kept func(uint64, journal.Remain) bool, all bool, litter Litter, batch int) (op journal.Op, more bool) {
	if litter.NoPurges {
		if singles := q.survey(kept, batch).singles; len(singles) > 0 {
			return journal.Op{Kind: journal.Clean, Seqs: singles}, len(singles) == batch
		}
		return op, false
	}
	floor, below := q.state.Finished.Floor(), 0
	for seq, m := range q.state.Remains.All() {
		if seq >= floor {
			break
		}
		if kept(seq, m) || below == surveyed {
			floor = seq
			break
		}
		below++
	}
	if below < min(q.state.Remains.Len(), surveyed) {
		op, more = q.cleanLitter(kept, all, litter, batch)
	}
	if below > 0 {
		op, more = journal.Op{Kind: journal.Clean, Seq: floor}, op.Kind == journal.Clean || below == surveyed
		q.purges = nil
	}
	return op, more
}

// forgotten is up to where the stream had come when the queue's dedup_window began: the ids of those messages are of no use any more.
func (q *Queue) forgotten(now time.Time) (seq uint64) {
	for len(q.marks) > 1 && now.Sub(q.marks[1].At) >= q.def.DedupWindow {
		q.marks = q.marks[1:]
	}
	if now.Sub(q.marks[0].At) >= q.def.DedupWindow {
		return q.marks[0].Seq
	}
	return 0
}

// NoteBegins notes for the next leader where the waiting messages of each class begin, when that has moved by as much as some.
func (q *Queue) NoteBegins(some int) {
	if !q.HasListing() || q.state.Remains.Len()+len(q.state.Back) <= some {
		return
	}
	for _, c := range q.backlog.Classes() {
		if begin := q.begin(c); begin > q.state.Begins[c.Filter]+uint64(some) {
			q.decide(journal.Op{Kind: journal.Begin, Seq: begin, Line: c.Filter})
		}
	}
}

// begin is where the messages of a class that were never handed out begin, at the earliest. It is never past the newest message that
// the journal names: if the server lost later ones and reused their sequences, nobody would notice.
func (q *Queue) begin(c *backlog.Class) uint64 { return min(q.backlog.Begin(c), q.state.Seen.Seq+1) }

// oldest is begin, or the oldest job of the class's level if that is older.
func (q *Queue) oldest(c *backlog.Class) uint64 {
	if seq := q.jobs.Oldest(c.Level); seq != 0 {
		return min(seq, q.begin(c))
	}
	return q.begin(c)
}

// BlocksASubject reports whether finished messages keep a subject of a queue with sources near max_messages_per_key. An agent
// that is refused asks for room, but a source only waits.
func (q *Queue) BlocksASubject() bool {
	limit := q.def.Limits.MaxMessagesPerKey
	if limit <= 0 || len(q.def.Sources) == 0 || !q.HasListing() {
		return false
	}
	subjects := q.state.Remains.Subjects()
	for range surveyedSubjects { // each call starts at another subject
		subject, ok := subjects.Next()
		if !ok {
			break
		}
		if stored := q.state.Remains.On(subject) + q.jobs.StoredOn(subject) + q.waitingOn(subject); int64(stored) >= limit-limit/10 {
			return true
		}
	}
	return false
}
