package leader

import (
	"errors"

	"github.com/fairlead/fairlead/agent/internal/core/wal"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// recovery takes a term from its first record to serving:
//
//	begin ─> won ─> readRecords ─> inspection ─> build ─> open ─> list ─> start
//
// A candidate that finds no room for its first record reads and inspects before it has won. That state stays valid, because the first
// record directly follows the last one read.
type recovery struct {
	head      wal.Head
	records   *wal.Recovery
	bytesRead int            // their bytes so far
	state     *journal.State // nil until it is inspected
	cut       *journal.Op    // that the inspection has applied
	then      func()         // waits for the state
}

// recoveryLimit is how long a first try to recover may take, in units of Options.Patience; then others may try. It doubles each time.
const recoveryLimit = 16

// minRecoveryProgress is how many bytes of records must have arrived in that time to extend it.
const minRecoveryProgress = 1 << 20

// abandon ends a term that leads to nothing. Others come first from now on.
func (l *leader) giveUp(why string) {
	l.m.election.tries = min(l.m.election.tries+1, maxBackoffDoublings)
	l.m.election.gaveUpAt = l.w.Now()
	l.stop(why)
}

// beginTerm writes the first record of the term.
func (l *leader) beginTerm() {
	l.limitRecovery()
	l.log.Lead(l.w.Now(), l.m.o.Agent)
	l.watchDeadlines()
}

// limitRecovery gives up a recovery that has stopped making progress. A slow one goes on: a successor would have to start over.
func (l *leader) limitRecovery() {
	before := l.recovery.bytesRead
	l.w.After(recoveryLimit*l.m.o.Patience<<l.m.election.tries, func() {
		switch {
		case l.phase >= serving:
		case l.recovery.bytesRead > before+minRecoveryProgress:
			l.limitRecovery()
		default:
			l.giveUp("the leader could not read the queue's state in time")
		}
	})
}

// handleElectionWon is called when the first record is stored.
func (l *leader) handleElectionWon() {
	l.setPhase(recovering)
	l.m.election.tries = min(l.m.election.tries+1, maxBackoffDoublings)
	l.m.term = l.term
	if l.m.lead == nil { // only without the rule that it is set before
		l.m.lead = l
		l.w.Serve(l, func(error) {})
	}
	l.recoverState(l.buildQueue)
}

// recoverState calls then when the state is known.
func (l *leader) recoverState(then func()) {
	if l.recovery.state != nil {
		then()
		return
	}
	l.recovery.then = then
	l.readRecords()
}

func (l *leader) readRecords() {
	records := l.recovery.records
	switch {
	case max(records.Next(), 1) <= l.log.Last():
		l.w.Records(records.Next(), l.log.Last(), l.handleRecords)
	case l.m.isDisabled(ruleDetectTruncation):
		l.finishInspection(records.State(), nil)
	default:
		(&inspection{l: l, state: records.State()}).begin()
	}
}

func (l *leader) handleRecords(list []Raw, err error) {
	l.recordResult(readingJournal, err)
	switch {
	case l.isStopped():
	case errors.Is(err, ErrForbidden):
		l.giveUp(err.Error())
	case len(list) > 0:
		l.replay(list)
	case err == nil || errors.Is(err, ErrNoStream):
		l.stop("the journal was purged or deleted while it was being read")
	default:
		l.log.Doubt()
		l.w.After(l.m.retryDelay(), l.unlessStopped(l.readRecords))
	}
}

// replay decodes records beside the member's goroutine, which keeps answering: a large snapshot takes a while.
func (l *leader) replay(list []Raw) {
	for _, r := range list {
		l.recovery.bytesRead += len(r.Data)
	}
	var err error
	records := l.recovery.records
	l.m.runInBackground(func() {
		for i := 0; i < len(list) && err == nil; i++ {
			err = records.Add(list[i].Seq, list[i].Data)
		}
	}, l.unlessStopped(func() {
		if err != nil {
			l.stop(err.Error())
			return
		}
		l.readRecords()
	}))
}

func (l *leader) finishInspection(state *journal.State, cut *journal.Op) {
	r := &l.recovery
	r.state, r.cut = state, cut
	if cut == nil { // otherwise the inspection may have added to the count
		l.losses.logged = state.Losses().Recent(l.w.Now())
	}
	if r.records.Damaged() || r.head.Last == 0 && l.ends.Messages > 0 {
		l.m.log.Error("the queue's journal has lost records. Jobs whose state was lost are treated as waiting, so they may run again")
		state.RestartLosses()
	}
	if r.records.Damaged() || r.head.From == 0 || cut != nil {
		l.log.RequestSnapshot()
	}
	r.then()
}

// buildQueue indexes the state, also beside the member's goroutine.
func (l *leader) buildQueue() {
	var q *queue.Queue
	def, defined, assigned, state, now := l.m.o.Definition, l.m.definitionVersion, l.m.o.Assigned, l.recovery.state, l.w.Now()
	l.m.runInBackground(func() { q = queue.NewAssigned(def, state, now, assigned) }, l.unlessStopped(func() {
		if l.m.definitionVersion != defined {
			q.Define(l.m.o.Definition)
		}
		l.installQueue(q)
	}))
}

// installQueue begins to decide.
func (l *leader) installQueue(q *queue.Queue) {
	state := q.State()
	if l.losses.salvaged {
		state.RestartLosses()
	}
	l.q = q
	l.startTracker()
	l.q.Control(l.m.controls)
	l.q.ReplanAll() // for what was assigned while it was built
	l.log.Open(state)
	if cut := l.recovery.cut; cut != nil {
		l.log.Add(*cut)
	}
	l.inheritFeatures(l.recovery.head)
	l.collectEffects() // what the previous leader has left undone
	l.listing = true   // so that what is stored meanwhile is only noted
	list := func() {
		l.listing = false
		l.startListing()
	}
	l.executeCleanup(state.Cleaning, func() { // the previous leader may not have got to it
		if l.ends.Last > state.Seen.Seq && l.ends.Messages > 0 {
			l.catchUp(state.Seen, list)
			return
		}
		list()
	})
}

// salvage removes finished messages for a candidate that has no room for its first record.
func (l *leader) salvage(done func(error)) {
	l.recoverState(func() {
		state := l.recovery.state
		l.losses.salvaged = true
		op := journal.Op{Kind: journal.Clean, Seq: state.Finished.Floor()}
		if samples := state.Losses().Samples; len(samples) > 0 { // another replica may have those jobs
			op.Seq = min(op.Seq, samples[0])
		}
		for seq := range state.Remains.All() {
			if seq >= op.Seq && len(op.Seqs) < l.m.o.Litter {
				op.Seqs = append(op.Seqs, seq)
			}
		}
		l.w.Remove(op, done)
	})
}
