package queue

import (
	"time"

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
	n := q.state.Remains.Len() + len(q.state.Out) + len(q.state.Back)
	for _, c := range q.classes {
		n += c.waiting
	}
	return n
}

// Litter is how many finished messages may stay in the stream among unfinished ones. Once all older ones are finished as well, it costs next
// to nothing to remove them; before, as much as to deliver them.
type Litter struct {
	Some int // are not worth a thought; the next leader can read through five times as many
	Most int // of all
}

// several is how many are too many beside so many other messages.
func (l Litter) several(others int) int { return max(l.Some, min(others/2, 5*l.Some)) }

// Clean decides what to remove from the stream now: everything below the oldest unfinished message, and then what is too much litter: the
// finished messages of a level that come before its unfinished ones, near the end of the stream, or up to batch single ones. A message
// with an id stays for the queue's dedup_window, unless all are to go. The result is no [journal.Clean] when there is nothing to do; more
// tells that there is more to do right after it.
func (q *Queue) Clean(now time.Time, all bool, litter Litter, batch int) (op journal.Op, more bool) {
	if n := len(q.marks); n == 0 || now.Sub(q.marks[n-1].At) >= marksEvery {
		q.marks = append(q.marks, journal.Mark{Seq: q.known, At: now})
	}
	if !q.listed {
		return op, false
	}
	n := q.state.Remains.Len()
	if q.peak = max(q.peak, q.Size()-n); n == 0 {
		q.peak = q.Size()
		return op, false
	}
	free := q.forgotten(now)
	kept := func(seq uint64, m journal.Remain) bool { return !all && !m.Plain && seq > free }
	floor, some := q.state.Finished.Floor(), false
	for seq, m := range q.state.Remains.All() {
		if seq >= floor {
			break
		}
		if kept(seq, m) {
			floor = seq
			break
		}
		some = true
	}
	op, more = q.cleanLitter(kept, all, litter, batch)
	if some {
		op, more = journal.Op{Kind: journal.Clean, Seq: floor}, op.Kind == journal.Clean
	}
	if op.Kind == journal.Clean {
		q.decide(op)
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

// swath is the finished messages of a class that come before its others.
type swath struct {
	begin uint64 // see begins
	below uint64 // as far as they can be removed together
	first uint64
	count int
}

// cleanLitter chooses finished messages among unfinished ones.
func (q *Queue) cleanLitter(kept func(uint64, journal.Remain) bool, all bool, litter Litter, batch int) (op journal.Op, more bool) {
	n := q.state.Remains.Len()
	q.look = min(q.look, n+max(n/8, litter.Some))
	if n < min(q.look, litter.Most) && !all {
		return op, false
	}
	begins, oldest := q.begins(), q.oldest()
	for _, c := range q.classes { // a range is purged only as far as the stream's leader agrees with the reads
		oldest[c.filter] = c.ledger.Clear(oldest[c.filter])
	}
	swaths, byLine, scattered := map[string]*swath{}, map[string]*swath{}, 0
	for seq, m := range q.state.Remains.All() {
		w := byLine[m.Line]
		if w == nil {
			filter := classOf(&q.def, m.Line)
			if w = swaths[filter]; w == nil {
				w = &swath{begin: begins[filter], below: oldest[filter]}
				swaths[filter] = w
			}
			byLine[m.Line] = w
		}
		stays := kept(seq, m)
		if seq >= w.begin {
			scattered++
		}
		switch {
		case seq >= w.below:
		case stays:
			w.below = seq
		default:
			if w.count++; w.count == 1 {
				w.first = seq
			}
		}
		if !stays && len(op.Seqs) < batch {
			op.Seqs = append(op.Seqs, seq)
		}
	}
	grown := q.Size() > q.peak+litter.several(q.peak) // a backlog that is worked off level by level needs no more room than before
	for _, c := range q.classes {
		if w := swaths[c.filter]; w != nil && w.count > batch && q.known-w.first <= spread && (all || grown) {
			q.peak = 0
			return journal.Op{Kind: journal.Clean, Seq: w.below, Line: c.filter}, all
		}
	}
	if len(op.Seqs) > 0 && (all || n > litter.Most || scattered > litter.several(q.Size())) {
		op.Kind = journal.Clean
		return op, len(op.Seqs) == batch
	}
	q.look = n + max(n/8, litter.Some)
	return journal.Op{}, false
}

// NoteBegins notes for the next leader where the unfinished messages of each level begin, when that has moved by as much as some.
func (q *Queue) NoteBegins(some int) {
	if !q.listed || q.state.Remains.Len() <= some {
		return
	}
	begins := q.begins()
	for _, c := range q.classes {
		if begin := begins[c.filter]; begin > q.state.Begins[c.filter]+uint64(some) {
			q.decide(journal.Op{Kind: journal.Begin, Seq: begin, Line: c.filter})
		}
	}
}

// begins is where the unfinished messages of each class begin, at the earliest, by filter. Those that were handed out do not count. It is
// never behind the newest message that the journal names: should the server lose what is there, nobody would find out, and other messages
// come in its place.
func (q *Queue) begins() map[string]uint64 { return q.readUpTo(min(q.known, q.state.Seen.Seq) + 1) }

// readUpTo is where the waiting messages of each class begin according to the reads, at most limit.
func (q *Queue) readUpTo(limit uint64) map[string]uint64 {
	begins := make(map[string]uint64, len(q.classes))
	for _, c := range q.classes {
		begins[c.filter] = limit
	}
	for _, l := range q.lines { // the least of all
		begin := begins[l.class.filter]
		if l.buffered() > 0 {
			begin = min(begin, l.read[l.head].Seq)
		}
		if l.unread() {
			begin = min(begin, l.seen()+1)
		}
		begins[l.class.filter] = begin
	}
	return begins
}

// oldest is begins with the messages that were handed out.
func (q *Queue) oldest() map[string]uint64 {
	oldest := q.begins()
	for seq, r := range q.state.Out { // the least of all
		filter := classOf(&q.def, r.Line)
		oldest[filter] = min(oldest[filter], seq)
	}
	for seq, b := range q.state.Back { // the least of all
		filter := classOf(&q.def, b.Line)
		oldest[filter] = min(oldest[filter], seq)
	}
	return oldest
}
