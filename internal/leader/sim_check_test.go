package leader

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// check remembers what really happened, and judges it.
type check struct {
	s         *sim
	all       []*jobRecord
	bySeq     map[uint64]*jobRecord
	times     map[uint64]time.Time // of the latest message with a sequence
	spare     map[uint64]bool      // copies that the journal has refused
	holds     []*simHeld           // what apps have
	power     time.Duration        // when it last failed
	lastFirst map[string]int
	fence     uint64
	terms     int
	pauses    int // deliveries that gave way
	sweeps    int // jobs whose steps were deleted
	fails     []string
	starts    map[string][]time.Duration // by key; "": of all
	snoozes   map[string]simSnooze
	erasing   map[string]int           // erasures of a key that are not confirmed
	erased    map[string]time.Duration // when the latest one was
	lastAcked []*jobRecord             // by the last record that does not begin a term
	turnChecker
}

// jobRecord is what becomes of a message.
type jobRecord struct {
	charged []string // its steps whose charges are in the journal

	id          int
	seq         uint64
	at          time.Duration
	line        string
	acked       bool   // an app said so
	finished    bool   // the journal says so
	doneIn      uint64 // the latest record that does
	firstIn     uint64 // and the first: a doubted message is done again
	ok          bool   // an ack of it was answered
	dead        bool   // its dead letter is stored
	deadOld     bool   // it was, before the power failed
	off         bool   // cut off with the end of the stream
	poison      bool   // it kills its agent
	cancelled   bool   // somebody has asked for that
	revoked     bool   // it was cancelled, and still has its slot
	doubted     bool   // see check.cut
	swept       bool   // an agent has deleted its steps
	given       int    // to apps
	outs        int    // decided
	givenUp     bool   // the journal says that it has failed permanently, which frees its lock
	interrupted bool   // the journal says that it has given way, and has not resumed
	resumed     bool   // its latest hand-out continues a run that gave way

	startedAt   time.Duration // its latest hand-out
	givenBefore int           // given, at that time

	unstartedAttempt int // of its latest delivery, if that went back unstarted

	headers
	original *simOriginal // nil unless it was delayed
}

func newCheck(s *sim) *check {
	return &check{
		s: s, snoozes: map[string]simSnooze{}, bySeq: map[uint64]*jobRecord{}, times: map[uint64]time.Time{}, spare: map[uint64]bool{},
		lastFirst: map[string]int{}, starts: map[string][]time.Duration{}, erasing: map[string]int{}, erased: map[string]time.Duration{},
	}
}

func (c *check) fail(what, f string, a ...any) {
	c.s.log("*** %s: %s", what, fmt.Sprintf(f, a...))
	c.fails = append(c.fails, what)
}

func (c *check) published(line string, h headers) *jobRecord {
	f := &jobRecord{id: len(c.all) + 1, at: c.s.now, line: line, headers: h}
	f.poison = !c.s.w.calm && c.s.w.only != "none" && c.s.w.room == 0 && c.s.p(0.005) // a leader that is killed in a full store forgets
	if c.all = append(c.all, f); c.s.w.mixed {
		c.s.log("message %d is published on %s: %+v", f.id, line, h)
	}
	return f
}

func (c *check) stored(m *simMessage) {
	m.of.seq, c.bySeq[m.seq], c.times[m.seq] = m.seq, m.of, m.when
	c.turnChecker.stored(m.of)
}

func (c *check) removed(m *simMessage) {
	if c.s.w.room > 0 && (m.of.acked || m.of.dead) { // with a full store that comes first, and the journal later
		m.of.finished = true
	}
	if (c.s.w.leaf || m.of.doubted) && (m.of.acked || m.of.deadOld) { // another record than the lost one says so
		m.of.finished = true
	}
	if slices.Contains(c.lastAcked, m.of) {
		c.wantEntry(m.of, "at its removal")
	}
	if !m.of.finished && !c.spare[m.seq] {
		c.fail("lost", "message %d (%d) removed unfinished", m.of.id, m.seq)
	}
}

// done is called for each message that the journal says is done.
func (c *check) done(o *journal.Op, in uint64) {
	f := c.bySeq[o.Seq]
	if o.Why == journal.Superfluous {
		c.spare[o.Seq] = true
		return
	}
	c.checkEnd(f, o.Why)
	switch {
	case f.interrupted && (o.Why == journal.Evicted || o.Why == journal.Expired || o.Why == journal.Replaced):
		c.fail("lost", "message %d is %s, although it only gave way", f.id, o.Why)
	case o.Why == journal.Acked && !f.acked:
		c.fail("lost", "message %d finished, but no app has acked it", f.id)
	case o.Why == journal.Acked && f.dead:
		c.fail("acked and dead", "message %d", f.id)
	case o.Why == journal.Dead && !f.dead && !f.deadOld && !f.finished: // of what is finished and gone, the journal may have lost the end
		c.fail("lost", "message %d finished as dead without a dead letter", f.id)
	case o.Why == journal.Purged || o.Why == journal.Evicted:
		for _, h := range c.holds {
			if h.of == f && c.trusted(h) {
				c.fail(o.Why+" in hand", "message %d", f.id)
			}
		}
	}
	f.finished, f.doneIn, f.firstIn = true, in, cmp.Or(f.firstIn, in)
}

func (c *check) deadLettered(f *jobRecord) {
	switch {
	case f.dead:
		c.fail("dead twice", "message %d", f.id)
	case f.finished && !f.doubted:
		c.fail("acked and dead", "message %d", f.id)
	}
	f.dead = true
}

// trusted reports whether a message is an app's: nobody else may have it then.
func (c *check) trusted(h *simHeld) bool {
	switch {
	case h.over || h.excused || h.settles && (h.result != queue.Ack || c.revocable(h)):
		return false
	case c.s.w.sac:
		return c.s.lease.trusted(h.a) && c.s.lease.fence == h.fence
	case c.s.w.sole && h.a.name > 0 && !h.a.dead:
		return true // nobody but the leader was silent
	}
	return !h.a.silent(h.since)
}

func (c *check) deliver(h *simHeld, m *queue.Taken, sent time.Duration) {
	s, f := c.s, h.of
	if h.excused { // handed out before the power failed
		return
	}
	s.log("   -> %s message %d (seq %d %s) take %d attempt %d", h.a.boot, f.id, m.Seq, m.Line, h.token.Take, m.Attempt)
	f.given++
	c.checkSnooze(h)
	c.checkUnstarted(h)
	c.checkStart(f, sent)
	switch since, paused := s.paused[m.Key]; {
	case f.ok:
		c.fail("delivered after ok", "message %d", f.id)
	case f.dead:
		c.fail("delivered after dead", "message %d", f.id)
	case f.swept:
		c.fail("delivered without its steps", "message %d", f.id)
	case m.Attempt > m.MaxAttempts:
		c.fail("attempt too many", "message %d: %d of %d", f.id, m.Attempt, m.MaxAttempts)
	case f.poison && f.given > simAttempts+m.Excused+1, f.poison && f.given > simPoisonStarts:
		c.fail("poison for ever", "message %d: %d times", f.id, f.given)
	case s.paused[simKind(f)] > 0 && sent > s.paused[simKind(f)]:
		c.fail("paused", "message %d of a paused kind", f.id)
	case paused && sent > since:
		c.fail("paused", "message %d of %s", f.id, m.Key)
	}
	running, all, keep := 0, 0, c.holds[:0]
	for _, r := range c.holds {
		if r.over {
			continue
		}
		keep = append(keep, r)
		if !c.trusted(r) {
			continue
		}
		if r.of == f {
			c.fail("two hands", "message %d is in those of %s and %s", f.id, r.a.boot, h.a.boot)
		}
		if s.now < r.ends {
			all++
			if r.key == h.key || s.w.sac {
				running++
			}
		}
	}
	if s.w.total > 0 && all >= s.w.total {
		c.fail("too many", "message %d is number %d", f.id, all+1)
	}
	c.holds = append(keep, h)
	if s.w.ordered || s.w.sac {
		if running > 0 {
			c.fail("overlap", "message %d of %s is not alone", f.id, h.key)
		}
		if f.given == 1 && f.id < c.lastFirst[m.Line] {
			c.fail("order broken", "message %d after %d", f.id, c.lastFirst[m.Line])
		}
		c.lastFirst[m.Line] = max(c.lastFirst[m.Line], f.id)
	} else if most := s.w.most(h.key); most > 0 && running >= most {
		c.fail("cap broken", "message %d is number %d of %s", f.id, running+1, h.key)
	}
	if s.w.sac && h.fence < c.fence {
		c.fail("old fence", "%d after %d", h.fence, c.fence)
	}
	c.fence = max(c.fence, h.fence)
}

func (c *check) answered(h *simHeld, status queue.Status) {
	f := h.of
	c.s.log("   <- %s %s of message %d take %d: %s", h.at.boot, h.result, f.id, h.token.Take, status)
	c.noteSnooze(h, status)
	c.noteUnstarted(h, status)
	switch {
	case h.excused || h.result != queue.Ack:
	case h.twice && status == queue.AlreadySettled && f.finished: // the first time may have counted
	case status != queue.OK:
		c.refused(h, status)
	case f.ok:
		c.fail("two oks", "message %d", f.id)
	case !f.finished:
		c.fail("ok in vain", "message %d", f.id)
	default:
		f.ok = true
		c.wantEntry(f, "at the answer to its ack")
	}
	h.over = true
}

// refused is called when an app hears that a message is not its any more.
func (c *check) refused(h *simHeld, why queue.Status) {
	if c.trusted(h) && !c.revocable(h) && (c.s.w.sole || !h.a.silent(h.since)) {
		c.fail("refused", "message %d, that %s speaks for: %s", h.of.id, h.a.boot, why)
	}
}

// begun is called when a term begins.
func (c *check) begun() {
	if c.terms++; c.s.w.steady && (c.s.now > 2*sec || c.s.w.calm && c.terms > 1) {
		c.fail("flaps", "there is another leader, and the first one is well")
	}
	c.turnChecker.begun(c.s.now)
}

func (c *check) left() (list []int) {
	for _, f := range c.all {
		if !f.off && !f.finished {
			list = append(list, f.id)
		}
	}
	return list
}

// powerFailed forgets what nobody can know any more.
func (c *check) powerFailed(v *simServer) {
	there := map[*jobRecord]bool{}
	for _, m := range v.msgs {
		there[m.of] = m.gone == 0
	}
	c.power = c.s.now
	for _, h := range c.holds {
		h.excused = true
	}
	for _, f := range c.all {
		if f.doneIn > v.lastJ {
			f.ok, f.finished = false, f.finished && !there[f] || f.firstIn <= v.lastJ && f.firstIn > 0
		}
		if f.firstIn > v.lastJ {
			f.firstIn = 0
		}
		f.deadOld, f.dead, f.given = f.deadOld || f.dead, false, 0
	}
	clear(c.lastFirst)
}

// cut is called when a leader doubts the messages from a sequence on. Once the server's clock has stepped, nothing says which of them
// were lost: they may run again, but none may be lost.
func (c *check) cut(from uint64) {
	if c.s.srv.skew == 0 {
		return
	}
	for _, f := range c.all {
		if f.seq >= from {
			f.doubted, f.ok, f.deadOld, f.dead, f.given = true, false, f.deadOld || f.dead, false, 0
		}
	}
	for _, h := range c.holds {
		h.excused = h.excused || h.seq >= from
	}
}

// started judges a start by those before it. A record may be written later than it was decided.
func (c *check) started(key string, rate, burst int) {
	const late = 2 * sec
	list := append(c.starts[key], c.s.now)
	c.starts[key] = list
	for i, at := range list {
		if most := burst + int((c.s.now-at+late)*time.Duration(rate)/sec); len(list)-i > most {
			c.fail("too fast", "%d of %q have started in %v", len(list)-i, key, c.s.now-at)
			return
		}
	}
}

// back is called for each message that the journal takes back. A hand-out that no app has seen was no start.
func (c *check) back(op *journal.Op) {
	f := c.bySeq[op.Seq]
	f.interrupted, f.givenUp = op.Past.Pause.Interrupts(), op.Final != ""
	if !c.s.w.rates || f.interrupted || op.Why != "it did not arrive" || f.given > f.givenBefore {
		return
	}
	for _, key := range []string{"", f.line[3:]} {
		if i := slices.Index(c.starts[key], f.startedAt); i >= 0 {
			c.starts[key] = slices.Delete(c.starts[key], i, i+1)
		}
	}
}

// levelOf is the level of a line, for two levels.
func levelOf(line string) int { return strings.IndexByte("01", line[1]) }
