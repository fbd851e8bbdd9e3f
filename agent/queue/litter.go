package queue

import (
	"strings"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/internal/backlog"
	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// surveyed bounds how many finished messages one step looks at, the oldest first.
	surveyed = 1 << 16
	// purgeWorth is how many single deletes cost about as much as the purge of one subject.
	purgeWorth = 32
)

// swath is the finished messages of a class or a subject that come before its others, and can go with one purge.
type swath struct {
	filter      string
	below       uint64 // nothing below it has to stay
	first, last uint64
	count       int

	begin uint64 // of a class: see Queue.begin
	class *swath // of a subject
}

func (w *swath) add(seq uint64, stays bool) {
	switch {
	case seq >= w.below:
	case stays:
		w.below = seq
	default:
		if w.count == 0 {
			w.first = seq
		}
		w.last = seq
		w.count++
	}
}

func (w *swath) purge() journal.Op {
	return journal.Op{Kind: journal.Clean, Seq: w.last + 1, Line: w.filter}
}

// survey is what one look at the oldest finished messages has found.
type survey struct {
	classes, subjects []*swath // in the order of their first messages
	singles           []uint64 // the oldest that may go
	scattered         int      // behind a waiting message of their class
}

func (q *Queue) survey(kept func(uint64, journal.Remain) bool, batch int) (v survey) {
	classes, subjects, seen := map[*backlog.Class]*swath{}, map[string]*swath{}, 0
	for seq, m := range q.state.Remains.All() {
		w := subjects[m.Line]
		if w == nil {
			c := q.backlog.Class(classOf(&q.def, m.Line))
			if classes[c] == nil {
				classes[c] = &swath{filter: c.Filter, begin: q.begin(c), below: min(q.oldest(c), q.backlog.Cleared(c))}
				v.classes = append(v.classes, classes[c])
			}
			w = &swath{filter: m.Line, below: q.subjectCleared(m.Line), class: classes[c]}
			subjects[m.Line] = w
			v.subjects = append(v.subjects, w)
		}
		stays := kept(seq, m)
		w.add(seq, stays)
		w.class.add(seq, stays)
		if seq >= w.class.begin {
			v.scattered++
		}
		if !stays && len(v.singles) < batch {
			v.singles = append(v.singles, seq)
		}
		if seen++; seen == surveyed {
			break
		}
	}
	return v
}

// subjectCleared returns the sequence below which every message of a subject is finished.
func (q *Queue) subjectCleared(subject string) uint64 {
	if !purgeable(subject) {
		return 0
	}
	l := q.backlog.Line(q.lineName(subject))
	below := min(q.backlog.LineCleared(l), q.state.Seen.Seq+1)
	if l == nil {
		return below
	}
	for _, state := range []jobs.State{jobs.Ready, jobs.Running, jobs.Revoking, jobs.BackingOff, jobs.GivenUp} {
		for seq := range shareOfLine(l).jobs.Ascend(state, 0) {
			below = min(below, seq)
			break
		}
	}
	return below
}

// purgeable reports whether a subject, used as a filter, covers only itself: a plain publisher can write wildcards.
func purgeable(subject string) bool {
	return subject != "" && !strings.ContainsAny(subject, "*>?") && utf8.ValidString(subject)
}

// cleanLitter chooses finished messages among unfinished ones, by the cheapest means: a class, then subjects, then single ones.
// A range is purged only as far as the stream's leader agrees with the reads.
func (q *Queue) cleanLitter(kept func(uint64, journal.Remain) bool, all bool, litter Litter, batch int) (op journal.Op, more bool) {
	if len(q.purges) > 0 { // what was finished stays so
		op, q.purges = q.purges[0], q.purges[1:]
		return op, true
	}
	n := q.state.Remains.Len()
	next := n + max(n/8, litter.Some)
	q.look = min(q.look, next)
	if n < min(q.look, litter.Most) && !all {
		return op, false
	}
	v := q.survey(kept, batch)
	grown := q.Size() > q.peak+litter.several(q.peak) // a backlog that is worked off level by level needs no more room than before
	for _, w := range v.classes {
		if w.count > batch && q.Known()-w.first <= spread && (all || grown) {
			q.peak = 0
			return w.purge(), all || n > surveyed
		}
	}
	if len(v.singles) == 0 || !all && n <= litter.Most && v.scattered <= litter.several(q.Size()) {
		q.look = next
		return op, false
	}
	for _, w := range v.subjects {
		// A purge far back stalls publishers, so it waits until single deletes have fallen behind.
		affordable := q.Known()-w.first <= spread || n > litter.Most/2
		blocked := w.last >= w.class.below // else its class could go as a whole, and was spared above
		if w.count >= purgeWorth && blocked && affordable {
			q.purges = append(q.purges, w.purge())
		}
	}
	if len(q.purges) > 0 {
		return q.cleanLitter(kept, all, litter, batch)
	}
	return journal.Op{Kind: journal.Clean, Seqs: v.singles}, len(v.singles) == batch
}
