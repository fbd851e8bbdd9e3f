package queue

import (
	"github.com/fairlead/fairlead/agent/internal/delayed"
	"github.com/fairlead/fairlead/agent/journal"
)

// Effects is all that the caller has to do about the queue's decisions. Nothing but Ops and Resume may take effect before the journal
// has Ops.
type Effects struct {
	// Ops are for the journal. The next decision may overwrite them.
	Ops []journal.Op
	// Revocations are the deliveries whose agents are to be told. The answers to beats repeat them.
	Revocations []Revocation
	// GivenUp are the messages that are to become dead letters: see [Queue.DeadLettered].
	GivenUp []uint64
	// Removals are the delayed jobs whose originals are to be deleted: see [delayed.Table.Removed].
	Removals []delayed.Removal
	// Resume is true if a call has stopped early to keep its step short. No read or timer resumes that work: try the waiting takes and
	// [Queue.Reads] again soon.
	Resume bool
}

// reusedOps bounds the buffer of operations that a queue keeps between two calls of Effects.
const reusedOps = 512

// Effects returns the effects of all calls since the last one.
func (q *Queue) Effects() Effects {
	q.effects.Ops = q.accounts.appendChanges(q.effects.Ops)
	e := q.effects
	q.effects = Effects{Ops: e.Ops[:0]}
	if cap(e.Ops) > reusedOps {
		q.effects.Ops = make([]journal.Op, 0, reusedOps)
	}
	if q.omitIsolation {
		e.Ops = journal.WithoutIsolation(e.Ops)
	}
	e.Removals, e.Resume = q.delayed.Removals(), e.Resume || q.backlog.More()
	return e
}
