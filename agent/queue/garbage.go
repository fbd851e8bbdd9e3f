package queue

import (
	"cmp"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// maxSurveyed bounds how many finished messages one step looks at, the oldest first.
	maxSurveyed = 1 << 16
	// minPurgeCount is how many single deletes cost about as much as the purge of one subject.
	minPurgeCount = 32
	// maxSurveyedSubjects bounds how many subjects a survey tells apart. No more could be worth a purge.
	maxSurveyedSubjects = maxSurveyed / minPurgeCount
)

// purgeRange is the finished messages of a class or a subject that come before its others, and can go with one purge.
type purgeRange struct {
	filter      string
	below       uint64 // nothing below it has to stay
	first, last uint64
	count       int

	begin      uint64      // of a class: see cleaner.begin
	oldestJobs *oldestJobs // of a class, where tenants are not told apart
	class      *purgeRange // of a subject
}

func (w *purgeRange) add(seq uint64, stays bool) {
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

func (w *purgeRange) purge() journal.Op {
	return journal.Op{Kind: journal.Clean, Seq: w.last + 1, Line: w.filter}
}

// survey is what one look at the oldest finished messages has found.
type survey struct {
	classes, subjects []*purgeRange // in the order of their first messages
	singles           []uint64      // the oldest that may go
	scattered         int           // behind a waiting message of their class
}

func (c *cleaner) survey(kept keepRule, batch int) (v survey) {
	classes, subjects, seen := map[string]*purgeRange{}, map[string]*purgeRange{}, 0
	classFor := func(subject string) *purgeRange {
		filter := classOf(c.def, subject)
		if classes[filter] == nil {
			class := c.backlog.Class(filter)
			classes[filter] = &purgeRange{filter: filter, begin: c.waitingBound(class), below: min(c.unfinishedBound(class), c.backlog.Cleared(class))}
			v.classes = append(v.classes, classes[filter])
		}
		return classes[filter]
	}
	for seq, m := range c.state.Remains.All() {
		w := subjects[m.Line]
		if w == nil && len(subjects) < maxSurveyedSubjects {
			w = &purgeRange{filter: m.Line, class: classFor(m.Line)}
			w.below = c.finishedBelow(w)
			subjects[m.Line] = w
			v.subjects = append(v.subjects, w)
		}
		var class *purgeRange
		stays := kept(seq, m)
		if w == nil {
			class = classFor(m.Line)
		} else {
			class = w.class
			w.add(seq, stays)
		}
		class.add(seq, stays)
		if seq >= class.begin {
			v.scattered++
		}
		if !stays && len(v.singles) < batch {
			v.singles = append(v.singles, seq)
		}
		if seen++; seen == maxSurveyed {
			break
		}
	}
	return v
}

// finishedBelow returns the sequence below which every message of a subject is finished.
func (c *cleaner) finishedBelow(w *purgeRange) uint64 {
	subject := w.filter
	if !isPurgeable(subject) {
		return 0
	}
	l := c.backlog.Line(lineName(c.def, c.keyed, subject))
	below := min(c.backlog.LineCleared(l), c.state.Seen.Seq+1)
	if l == nil {
		return below
	}
	if c.keyed {
		return min(below, c.findOldestJobs(shareOfLine(l), 0).rest)
	}
	if w.class.oldestJobs == nil { // one share has all subjects, and one key's long job must not keep those of the others
		w.class.oldestJobs = c.findOldestJobs(shareOfLine(l), maxPerStep)
	}
	return min(below, w.class.oldestJobs.rest, cmp.Or(w.class.oldestJobs.bySubject[subject], below))
}

// oldestJobs is where the unfinished jobs of a share begin.
type oldestJobs struct {
	bySubject map[string]uint64 // by subject, of those that were looked at
	rest      uint64            // the oldest of the others, whatever its subject
}

// findOldestJobs looks at so many of a share's oldest jobs in each state.
func (c *cleaner) findOldestJobs(s *share, limit int) *oldestJobs {
	h := &oldestJobs{bySubject: map[string]uint64{}, rest: math.MaxUint64}
	for state := range jobs.Fresh {
		left := limit
		for seq := range s.jobs.Ascend(state, 0) {
			if left == 0 {
				h.rest = min(h.rest, seq)
				break
			}
			left--
			subject := c.jobs.Get(seq).Subject
			h.bySubject[subject] = min(seq, cmp.Or(h.bySubject[subject], seq))
		}
	}
	return h
}

// isPurgeable reports whether a subject, used as a filter, covers only itself: a plain publisher can write wildcards.
func isPurgeable(subject string) bool {
	return subject != "" && !strings.ContainsAny(subject, "*>?") && utf8.ValidString(subject)
}

// chooseGarbage chooses finished messages among unfinished ones, by the cheapest means: a class, then subjects, then single ones.
// A range is purged only as far as the stream's leader agrees with the reads.
func (c *cleaner) chooseGarbage(kept keepRule, all bool, garbage Litter, batch int) (op journal.Op, more bool) {
	if len(c.purges) > 0 { // what was finished stays so
		op, c.purges = c.purges[0], c.purges[1:]
		return op, true
	}
	n := c.state.Remains.Len()
	next := n + max(n/8, garbage.Some)
	c.nextSurvey = min(c.nextSurvey, next)
	if n < min(c.nextSurvey, garbage.Most) && !all {
		return op, false
	}
	v := c.survey(kept, batch)
	grown := c.stored() > c.peak+garbage.threshold(c.peak) // a backlog that is worked off level by level needs no more room than before
	for _, w := range v.classes {
		if w.count > batch && c.backlog.Known()-w.first <= maxPurgeDistance && (all || grown) {
			c.peak = 0
			return w.purge(), all || n > maxSurveyed
		}
	}
	if len(v.singles) == 0 || !all && n <= garbage.Most && v.scattered <= garbage.threshold(c.stored()) {
		c.nextSurvey = next
		return op, false
	}
	for _, w := range v.subjects {
		// A purge far back stalls publishers, so it waits until single deletes have fallen behind.
		affordable := c.backlog.Known()-w.first <= maxPurgeDistance || n > garbage.Most/2
		blocked := w.last >= w.class.below // else its class could go as a whole, and was spared above
		if w.count >= minPurgeCount && blocked && affordable {
			c.purges = append(c.purges, w.purge())
		}
	}
	if len(c.purges) > 0 {
		return c.chooseGarbage(kept, all, garbage, batch)
	}
	return journal.Op{Kind: journal.Clean, Seqs: v.singles}, len(v.singles) == batch
}
