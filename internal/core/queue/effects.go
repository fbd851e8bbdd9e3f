package queue

import (
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// Effects lists the actions that the caller must take as a result of the queue's decisions. The caller must not act on
// any field except Ops and Resume until Ops is stored in the journal. Otherwise the next leader could decide
// differently about an action that has already happened.
type Effects struct {
	// Ops are the operations to write to the journal. The next decision may overwrite the slice.
	Ops []journal.Op
	// Revocations are the deliveries whose agents must be told to stop them. The answers to heartbeats repeat them.
	Revocations []Revocation
	// GivenUp lists the jobs that must be moved to the dead letters: see [Queue.DeadLettered].
	GivenUp []uint64
	// Removals lists the delayed jobs that must be deleted from the stream of delayed jobs: see
	// [delayed.Table.Removed].
	Removals []delayed.Removal
	// Resume is true if a call stopped early to keep its step short. No read or timer resumes that work, so the caller
	// must soon retry the waiting requests for jobs, and call [Queue.Reads] again.
	Resume bool
}

// reusedOps is the largest capacity of the operations buffer that the queue reuses between calls of Effects.
const reusedOps = 512

// Effects returns and clears the effects of all decisions since the previous call.
func (q *Queue) Effects() Effects {
	q.effects.Ops = q.accounts.appendChanges(q.effects.Ops)
	e := q.effects
	q.effects = Effects{Ops: e.Ops[:0]}
	if cap(e.Ops) > reusedOps {
		q.effects.Ops = make([]journal.Op, 0, reusedOps)
	}
	e.Removals, e.Resume = q.delayed.Removals(), e.Resume || q.backlog.HasMoreWork()
	return e
}
