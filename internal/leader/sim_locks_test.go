package leader

import (
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// drawLock returns the headers of a job that may have a lock.
func (s *sim) drawLock() (h headers) {
	if s.w.locked && s.p(0.7) {
		h.lock, h.limit = []string{"x", "x", "y", "z"}[s.r.Intn(4)], []int{1, 1, 2, 4}[s.r.Intn(4)]
	}
	return h
}

// checkLock judges a first start by the unfinished jobs that have started. It does not use the locks that the journal names.
func (c *check) checkLock(op *journal.Op, r *journal.Record) {
	f := c.bySeq[op.Seq]
	if f.lock == "" || f.outs > 0 || c.s.w.losesJobs() {
		return
	}
	holders := 0
	for _, other := range c.all {
		switch {
		case other.lock != f.lock || other == f || other.givenUp || other.finished && !other.revoked:
		case other.outs == 0 && c.overtakes(f, other):
			c.fail("lock order broken", "message %d starts before %d", f.id, other.id)
		case other.outs > 0:
			holders++
		}
	}
	if holders >= f.limit {
		c.fail("lock broken", "message %d with limit %d starts beside %d holders of %s", f.id, f.limit, holders, f.lock)
	}
}

// overtakes reports whether a job starts before an older one of its tenant and level. A job that a ring has given up never starts.
func (c *check) overtakes(f, other *jobRecord) bool {
	def := &c.s.def
	plain := c.s.w.ring == 0
	return plain && other.seq != 0 && other.seq < f.seq && !c.spare[other.seq] && queue.AddressOf(def, other.line) == queue.AddressOf(def, f.line)
}
