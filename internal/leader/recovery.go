package leader

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/wal"
)

// recovery holds the state of a new leader while it rebuilds the queue from the journal. The steps are:
//
//	beginTerm ─> handleElectionWon ─> readRecords ─> inspection ─> buildQueue ─> installQueue ─> startListing ─> startServing
//
// A candidate wins the election by writing a journal record. If the NATS store is too full for that record, the
// candidate recovers the state before it has won, in order to free space; see leader.salvage. That state is still valid
// after the election, because JetStream accepts the winning record only directly after the last record that the
// candidate read.
type recovery struct {
	head      wal.Head
	records   *wal.Recovery
	bytesRead int            // the size of the records read so far
	lastAt    time.Time      // when records.LastRecord was stored
	state     *journal.State // nil until the inspection is done
	cut       *journal.Op    // the Cut that the inspection has applied, or nil
	then      func()         // called when state is ready
}

// recoveryLimit is the timeout for a recovery, as a multiple of Options.Patience. When it expires, other agents get a
// chance to lead. It doubles with each consecutive term of this member.
const recoveryLimit = 16

// minRecoveryProgress is how many bytes of records a recovery must read within its timeout to get an extension.
const minRecoveryProgress = 1 << 20

// giveUp ends this agent's leadership because the agent cannot serve the queue. It also raises the agent's election
// backoff, so that other agents get the first chance to lead.
func (l *leader) giveUp(why string) {
	l.m.election.tries = min(l.m.election.tries+1, maxBackoffDoublings)
	l.m.election.gaveUpAt = l.w.Now()
	l.stop(why)
}

// beginTerm starts writing the new leader's first journal record. The candidate has won the election if JetStream
// accepts that record.
func (l *leader) beginTerm() {
	l.limitRecovery()
	l.log.Lead(l.w.Now(), l.m.o.Agent)
	l.watchDeadlines()
}

// limitRecovery sets a timer that makes the new leader step down if its recovery stops making progress. A recovery that
// is slow but advancing is allowed to continue, because a successor would have to start from the beginning.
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

// handleElectionWon starts the recovery, once JetStream has stored the new leader's first journal record. From then on
// no earlier leader can write, so the recovery reads a complete journal.
func (l *leader) handleElectionWon() {
	l.setPhase(recovering)
	l.m.election.tries = min(l.m.election.tries+1, maxBackoffDoublings)
	l.m.term = l.term
	if l.m.lead == nil { // only in tests that disable ruleAskNewerLeader
		l.m.lead = l
		l.w.Serve(l, func(error) {})
	}
	l.recoverState(l.buildQueue)
}

// recoverState replays the journal, checks the result against the stream, and then calls the callback. If the state has
// already been recovered, it calls the callback at once.
func (l *leader) recoverState(then func()) {
	if l.recovery.state != nil {
		then()
		return
	}
	l.recovery.then = then
	l.readRecords()
}

// readRecords requests the next batch of journal records during the recovery. After the last batch, it starts checking
// the recovered state against the queue's stream.
func (l *leader) readRecords() {
	records := l.recovery.records
	if max(records.Next(), 1) <= l.log.Last() {
		l.w.Records(records.Next(), l.log.Last(), l.handleRecords)
		return
	}
	records.AddUnwritten(l.log.Inherited())
	if l.m.isDisabled(ruleDetectTruncation) {
		l.finishInspection(records.State(), nil)
	} else {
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
		l.log.RequireVerify()
		l.w.After(l.m.retryDelay(), l.unlessStopped(l.readRecords))
	}
}

// replay applies a batch of journal records to the recovered state, and then reads the next batch. It decodes on a
// background goroutine, so that the member keeps answering requests during a large snapshot.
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
		if i := slices.IndexFunc(list, func(r Raw) bool { return r.Seq == records.LastRecord() }); i >= 0 {
			l.recovery.lastAt = list[i].At
		}
		l.readRecords()
	}))
}

// finishInspection continues the recovery after the journal's state has been checked against the stream. If the check
// discarded part of the state, the cut argument is the operation that did so; otherwise it is nil. If state was
// discarded or the journal is damaged, finishInspection requests a new snapshot.
func (l *leader) finishInspection(state *journal.State, cut *journal.Op) {
	r := &l.recovery
	r.state, r.cut = state, cut
	if cut == nil { // a cut may have added losses, which must still be logged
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

// buildQueue builds the queue and its indexes from the recovered state on a background goroutine, and then installs the
// queue in the leader. If the queue's definition has changed during the build, the new definition is applied before the
// installation.
func (l *leader) buildQueue() {
	var q *queue.Queue
	def, defined, assigned, state, now := l.m.o.Definition, l.m.definitionVersion, l.m.o.Assigned, l.recovery.state, l.w.Now()
	l.m.runInBackground(func() { q = queue.New(def, state, now, assigned) }, l.unlessStopped(func() {
		if l.m.definitionVersion != defined {
			q.Define(l.m.o.Definition)
		}
		l.installQueue(q)
	}))
}

// installQueue makes the leader use the recovered queue, and starts journalling that queue's decisions. It completes
// the previous leader's deletions, and then fetches the stream's message counts.
func (l *leader) installQueue(q *queue.Queue) {
	state := q.State()
	if l.losses.salvaged {
		state.RestartLosses()
	}
	l.q = q
	l.startTracker()
	l.q.Control(l.m.controls)
	l.q.ReplanAll() // plans may have been assigned while the queue was built
	l.log.Open(state)
	if cut := l.recovery.cut; cut != nil {
		l.log.Add(*cut)
	}
	l.log.SetFeatures(ownFeatures)
	l.collectEffects() // the work that the previous leader left undone
	l.listing = true   // buffer the notices until the stream is listed
	list := func() {
		l.listing = false
		l.startListing()
	}
	l.executeCleanup(state.Cleaning, func() { // the previous leader may not have completed it
		l.executeCleanup(l.inheritSpilled(), func() {
			if l.ends.Last > state.Seen.Seq && l.ends.Messages > 0 {
				l.catchUp(state.Seen, list)
				return
			}
			list()
		})
	})
}

// inheritSpilled returns a removal of the jobs that the previous leader has finished without a record. It has deleted
// most of them, but this leader cannot tell which. Without such jobs, the result is the zero operation.
func (l *leader) inheritSpilled() (removal journal.Op) {
	if inherited := l.log.Inherited(); inherited != nil {
		for i := range inherited.Ops {
			if op := &inherited.Ops[i]; op.Kind == journal.Done && l.q.State().Remains.Has(op.Seq) {
				removal.Kind, removal.Seqs = journal.Clean, append(removal.Seqs, op.Seq)
			}
		}
	}
	l.q.NoteDeleted(removal.Seqs)
	return removal
}

// salvage frees storage when the NATS store is too full for the journal record that would win this agent the election.
// It recovers the queue's state, and deletes finished messages from the stream. Deleting them is safe even before the
// election is won, because the journal already records those jobs as finished.
func (l *leader) salvage(done func(error)) {
	l.recoverState(func() {
		l.losses.salvaged = true
		l.w.Remove(removalOfFinished(l.recovery.state, l.m.o.Litter), done)
	})
}

// deleteAllFinished deletes every finished message from the stream, without a record. That includes those of a cleanup
// that is still under way.
func (l *leader) deleteAllFinished(done func(error)) {
	state := l.recovery.state
	rest := removalOfFinished(state, math.MaxInt)
	l.executeCleanup(state.Cleaning, func() { l.w.Remove(rest, done) })
}

// removalOfFinished returns an operation that removes the finished messages before the oldest unfinished one, and up to
// the given number of later ones.
func removalOfFinished(state *journal.State, most int) journal.Op {
	op := journal.Op{Kind: journal.Clean, Seq: state.Finished.Floor()}
	if samples := state.Losses().Samples; len(samples) > 0 { // another replica may still have the missing jobs
		op.Seq = min(op.Seq, samples[0])
	}
	for seq := range state.Remains.All() {
		if seq >= op.Seq && len(op.Seqs) < most {
			op.Seqs = append(op.Seqs, seq)
		}
	}
	return op
}
