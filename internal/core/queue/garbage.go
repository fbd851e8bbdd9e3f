package queue

import (
	"cmp"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

const (
	// maxSurveyed limits how many finished messages one cleaning step examines, starting with the oldest.
	maxSurveyed = 1 << 16
	// minPurgeCount is the number of single deletes that cost about as much as purging one subject.
	minPurgeCount = 32
	// maxSurveyedSubjects limits how many subjects one survey tracks. A survey cannot find more subjects than this that
	// are worth a purge.
	maxSurveyedSubjects = maxSurveyed / minPurgeCount
)

// purgeRange describes a run of finished messages that a single purge can remove, because no message that must stay
// comes before them. Its filter is either one subject, or a class: a wildcard such as "p0.>" that matches all subjects
// of a priority level.
type purgeRange struct {
	filter      string
	below       uint64 // no message below this sequence has to stay
	first, last uint64
	count       int

	begin      uint64      // for a class: the result of cleaner.waitingBound
	oldestJobs *oldestJobs // for a class, if tenants are not tracked separately
	class      *purgeRange // for a subject: the range of its class
}

// add extends the range to include the finished message seq. If that message has to stay in the stream, add ends the
// range before it instead. Add the messages in ascending order of sequence.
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

// survey is the result of one scan of the oldest finished messages: the candidates for purges and for single deletes.
type survey struct {
	classes, subjects []*purgeRange // ordered by their first messages
	singles           []uint64      // the oldest messages that may be deleted
	scattered         int           // how many finished messages follow a waiting job of their class
}

// survey looks for finished messages to remove. It scans at most maxSurveyed of them, the oldest first. It returns the
// ranges that can be purged, and messages that can be deleted individually. The batch argument limits the number of
// individual messages.
func (c *cleaner) survey(kept keepRule, batch int) (v survey) {
	classes, subjects, seen := map[string]*purgeRange{}, map[string]*purgeRange{}, 0
	classFor := func(subject string) *purgeRange {
		filter := classOf(c.def, subject)
		if classes[filter] == nil {
			class := c.backlog.Class(filter)
			classes[filter] = &purgeRange{filter: filter, begin: c.waitingBound(class), below: min(c.unfinishedBound(class), c.backlog.ClearedBelow(class))}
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

// finishedBelow returns a sequence below which every message on the subject w.filter is finished. It returns 0 if the
// subject cannot be purged safely.
func (c *cleaner) finishedBelow(w *purgeRange) uint64 {
	subject := w.filter
	if !isPurgeable(subject) {
		return 0
	}
	if _, pooled := c.pooled.lookUp(AddressOf(c.def, subject).Key, subject); pooled {
		return 0
	}
	l := c.backlog.Subject(lineName(c.def, c.keyed, subject))
	below := min(c.backlog.SubjectClearedBelow(l), c.state.Seen.Seq+1)
	if l == nil {
		return below
	}
	if c.keyed {
		return min(below, c.findOldestJobs(shareOfLine(l), 0).rest)
	}
	if w.class.oldestJobs == nil { // one share has all subjects, and one tenant's long job must not block purges for the others
		w.class.oldestJobs = c.findOldestJobs(shareOfLine(l), maxPerStep)
	}
	return min(below, w.class.oldestJobs.rest, cmp.Or(w.class.oldestJobs.bySubject[subject], below))
}

// oldestJobs holds the sequences of the oldest unfinished jobs that have left the backlog, for one share. A purge must
// stop before these sequences. A share holds one tenant's jobs at one priority level, or all jobs of that level if the
// queue does not track tenants separately.
type oldestJobs struct {
	bySubject map[string]uint64 // the oldest job on each subject, among the jobs that were examined
	rest      uint64            // the oldest job that was not examined, on any subject
}

// findOldestJobs finds, for each subject of the scheduling group s, the oldest unfinished job that has left the
// backlog, so that a purge can stop before that job. The limit argument caps how many jobs it examines in each job
// state. If some jobs remain unexamined, the oldest of them is returned as a bound that applies to all subjects.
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

// isPurgeable reports whether subject matches only itself when it is used as a purge filter. A plain NATS publisher can
// write subjects with wildcards, and purging those would remove other jobs.
func isPurgeable(subject string) bool {
	return subject != "" && !strings.ContainsAny(subject, "*>?") && utf8.ValidString(subject)
}

// chooseGarbage returns an operation that removes finished messages that lie among unfinished ones. It uses the
// cheapest method that applies: a purge of the finished messages at the front of a priority level, then such purges for
// single subjects, then deletes of individual messages.
//
// A read of the backlog can miss a job. So a purge covers only sequences for which the NATS server that leads the
// stream has confirmed what the reads found.
func (c *cleaner) chooseGarbage(kept keepRule, all bool, garbage Litter, batch int) (op journal.Op, more bool) {
	if len(c.purges) > 0 { // an earlier choice is still safe: a finished message stays finished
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
	grown := c.stored() > c.peak+garbage.threshold(c.peak) // a backlog that is worked off level by level needs no more space than before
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
		// A purge far from the stream's end stalls publishers, so it waits until single deletes have fallen behind.
		affordable := c.backlog.Known()-w.first <= maxPurgeDistance || n > garbage.Most/2
		blocked := w.last >= w.class.below // otherwise one purge could cover the whole class, which the loop above declined
		if w.count >= minPurgeCount && blocked && affordable {
			c.purges = append(c.purges, w.purge())
		}
	}
	if len(c.purges) > 0 {
		return c.chooseGarbage(kept, all, garbage, batch)
	}
	return journal.Op{Kind: journal.Clean, Seqs: v.singles}, len(v.singles) == batch
}
