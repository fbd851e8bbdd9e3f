package queue

import (
	"math"
	"slices"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

// share is a tenant in a level: shares take turns. In a queue without tenants, the whole level is one share.
type share struct {
	level    int
	key      string
	tenant   *tenant
	lines    []*line
	jobs     jobs.Group              // those that have left the backlog
	inLane   [journal.Alone + 1]bool // see isolation
	runnable int                     // see census
	awake    bool                    // takes part
	missing  bool                    // is in the queue's list
	order    uint64                  // the sequence of its next message; as long as that is not known, the lowest that it can be
}

// returned is the oldest job that came back and can run beside any other; 0 if there is none.
func (s *share) returned() uint64 { return s.jobs.NextReady(journal.Shared, 0) }

// waiting is how many of a share's jobs could be handed out, as far as is known.
func (s *share) waiting() (n int) {
	for _, l := range s.lines {
		n += l.waiting
	}
	return max(n, 0) + s.jobs.Count(jobs.Ready)
}

// waitingIn is the same for a level.
func (q *Queue) waitingIn(level int) int {
	return max(q.waitingAt(level, math.MaxInt), 0) + q.jobs.Level(level).Count(jobs.Ready)
}

// line holds the messages of one subject or, in a queue without tenants, of one class.
type line struct {
	name  string
	class *class
	share *share
	read  []*Message // waiting, ascending; those before head have gone
	head  int
	// cursor: every message up to it was read. dropped: the class was read up to there, and what the line has between the two was
	// passed over. last: there may be unread messages up to it.
	cursor, dropped, last uint64
	waiting               int  // stored, and in nobody's hands: neither out, nor back, nor finished
	reading, hungry       bool // a read of the line alone is under way; it is in the queue's list of hungry ones
}

func (l *line) buffered() int { return len(l.read) - l.head }

// seen is up to where every message of the line was read.
func (l *line) seen() uint64 {
	if l.dropped > l.cursor {
		return l.cursor
	}
	return max(l.cursor, l.class.pos-1)
}

func (l *line) unread() bool { return l.last > l.seen() }

// lineOf returns the line of a subject, and makes it if there is none.
func (q *Queue) lineOf(subject string) *line {
	if l := q.lines[subject]; l != nil {
		return l
	}
	filter := classOf(&q.def, subject)
	if !q.keyed {
		if l := q.lines[filter]; l != nil {
			return l
		}
	}
	a := AddressOf(&q.def, subject)
	c := q.byClass[filter]
	if c == nil {
		c = &class{filter: filter, level: a.Level, pos: 1}
		q.byClass[filter] = c
		q.classes = append(q.classes, c)
	}
	l := &line{name: subject, class: c}
	if !q.keyed {
		l.name, a.Key = filter, ""
	}
	q.lines[l.name] = l
	l.share = q.shareOf(a.Level, a.Key)
	l.share.lines = append(l.share.lines, l)
	c.lines++
	return l
}

func (q *Queue) shareOf(level int, key string) *share {
	k := shareKey{level, key}
	if s := q.shares[k]; s != nil {
		return s
	}
	t := q.tenants[key]
	if t == nil {
		t = &tenant{key: key}
		q.provide(t)
		q.tenants[key] = t
	}
	s := &share{level: level, key: key, tenant: t}
	s.jobs.Level, s.jobs.Owner = level, s
	t.shares = append(t.shares, s)
	slices.SortFunc(t.shares, func(a, b *share) int { return a.level - b.level })
	q.shares[k] = s
	return s
}

// idle forgets a share that has nothing: a tenant costs nothing while it is idle.
func (q *Queue) idle(s *share) {
	if !q.keyed || s.awake || s.jobs.Len() > 0 {
		return
	}
	for _, l := range s.lines {
		if l.waiting > 0 || l.buffered() > 0 || l.unread() || l.reading {
			return
		}
	}
	for _, l := range s.lines {
		delete(q.lines, l.name)
		l.class.lines--
	}
	delete(q.shares, shareKey{s.level, s.key})
	q.census.runnable[s.level] -= s.runnable
	s.runnable = 0
	t := s.tenant
	t.shares = slices.DeleteFunc(t.shares, func(o *share) bool { return o == s })
	if len(t.shares) == 0 {
		delete(q.tenants, t.key)
	}
}

// refresh tells the scheduler whether a share has work that may run now.
func (q *Queue) refresh(s *share) {
	if q.swept {
		for _, l := range s.lines { // what was purged may come first
			for l.buffered() > 0 && !q.Waits(l.read[l.head].Seq) {
				q.pop(l)
			}
		}
	}
	q.census.mark(s.tenant)
	open := q.open(s)
	q.refreshLanes(s, open)
	ready := open && q.ready(s)
	switch {
	case ready:
		q.wake(s)
	case s.awake:
		q.sleep(s)
	}
	if !ready {
		q.idle(s)
	}
}

// refreshTenant refreshes all shares of a tenant, after its limit may have begun or ceased to bind.
func (q *Queue) refreshTenant(t *tenant) {
	for _, s := range slices.Clone(t.shares) {
		q.refresh(s)
	}
}

// open reports whether the limits of a share and its tenant allow a start.
func (q *Queue) open(s *share) bool {
	t := s.tenant
	if q.keyed && (q.pauses[s.key] || t.capped || q.early(t) || t.quarantined && runningAlone(&s.jobs.Counts) > 0) {
		return false
	}
	return !q.serial || s.jobs.InFlight()+s.jobs.Count(jobs.BackingOff) == 0
}

// ready reports whether an open share has a job for an ordinary turn.
func (q *Queue) ready(s *share) bool {
	if (q.serial || s.tenant.quarantined) && isolatedReady(&s.jobs.Counts) > 0 {
		return false
	}
	if s.returned() != 0 {
		return true
	}
	for _, l := range s.lines {
		if l.buffered() > 0 || l.unread() {
			return true
		}
	}
	return false
}

func (q *Queue) wake(s *share) {
	var order uint64
	if m, l := q.first(s); m != nil {
		order = m.Seq
	} else if l != nil {
		order = l.seen() + 1
	} else {
		order = s.returned()
	}
	if s.returned() != 0 && !s.missing {
		s.missing = true
		q.missing = append(q.missing, s)
	}
	s.order, s.awake = order, true
	q.sched.wake(q.elapsed(), s)
}

func (q *Queue) sleep(s *share) {
	s.awake = false
	q.sched.sleep(s)
}

// first returns the message that a share would give now, or, when that has to be read, its line; neither when the first one came
// back before and is to be read again.
func (q *Queue) first(s *share) (*Message, *line) {
	if seq := s.returned(); seq != 0 {
		return q.reread(seq), nil
	}
	var best *line
	var at uint64
	for _, l := range s.lines {
		var bound uint64
		switch {
		case l.buffered() > 0:
			bound = l.read[l.head].Seq
		case l.unread():
			bound = l.seen() + 1
		default:
			continue
		}
		if best == nil || bound < at {
			best, at = l, bound
		}
	}
	if best == nil || best.buffered() == 0 {
		return nil, best
	}
	return best.read[best.head], best
}
