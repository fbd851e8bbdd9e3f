package leader

import (
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/wal"
)

// writer holds the leader's state for writing the journal. Its log field is a state machine that does no I/O itself.
// The leader adds the queue's decisions to that state machine, and performs the I/O that it requests.
type writer struct {
	log             *wal.Log
	onRelease       barriers
	onStore         barriers
	flushing        bool       // a flush is scheduled
	lastDecision    time.Time  // when the queue last produced an operation
	lastCleanup     wal.Ticket // the position after the latest operation that removes messages
	gatedAt         time.Time  // when the log asked to write the current record; zero if there is none
	anchorCheckedAt time.Time  // when checkAnchor last read the journal
}

// barriers is a list of callbacks that each wait until the writing of the journal has reached a certain position. The
// list is sorted by position.
type barriers []barrier

type barrier struct {
	at   wal.Ticket
	then func()
}

// pop removes and returns the first callback, if the journal has reached the position for which that callback waits.
// The argument is the journal's current position. Otherwise pop returns nil.
func (b *barriers) pop(reached wal.Ticket) func() {
	list := *b
	if len(list) == 0 || list[0].at > reached {
		return nil
	}
	then := list[0].then
	list[0], *b = barrier{}, list[1:]
	return then
}

// commit writes the queue's pending decisions to the journal. It calls the callback, which can be nil, once it is safe
// to act on those decisions and on all earlier ones.
//
// The callback waits even if there is no new decision, because the caller's answer might depend on an earlier decision
// that is not confirmed yet.
func (l *leader) commit(then func()) {
	decided := len(l.collectEffects().Ops) > 0
	switch {
	case then == nil:
	case !decided && l.m.isDisabled(ruleBarrier):
		then()
	default:
		l.whenReleased(then)
	}
	l.flushSoon()
}

// collectEffects takes the effects of the queue's latest decisions, queues their operations for the journal, and
// returns the effects. Two kinds of effect cannot be undone, so it defers them:
//
//   - Dead letters are stored only after JetStream has confirmed the operations.
//   - Delayed jobs are deleted once leader.whenReleased allows it. That is normally after the same confirmation, but
//     can be earlier while the NATS store is full.
func (l *leader) collectEffects() queue.Effects {
	e := l.q.Effects()
	for i := range e.Ops {
		if o := &e.Ops[i]; o.Kind == journal.Done && o.Why != journal.Acked && !o.Unseen && l.m.o.Finished != nil {
			l.m.o.Finished(o.Why, queue.AddressOf(l.q.Definition(), o.Line))
		}
	}
	l.log.Add(e.Ops...)
	if slices.ContainsFunc(e.Ops, func(o journal.Op) bool { return o.Kind == journal.Clean }) {
		l.lastCleanup = l.log.Added()
	}
	if len(e.Ops) > 0 {
		l.lastDecision = l.w.Now()
	}
	l.pushRevocations(e.Revocations)
	if e.Resume {
		l.scheduleResume()
	}
	if removals := e.Removals; len(removals) > 0 {
		l.removals.addPending(removals)
		l.whenReleased(func() { l.beginRemovals(removals) })
	}
	switch givenUp := e.GivenUp; {
	case len(givenUp) == 0:
	case l.log.Stored() == l.log.Added() || l.m.isDisabled(ruleDeadLetterIntent):
		l.dead.add(givenUp...)
	default:
		l.onStore = append(l.onStore, barrier{l.log.Added(), func() { l.dead.add(givenUp...) }})
	}
	return e
}

// whenReleased calls the callback once it is safe to act on all operations that have been queued for the journal so
// far. That is normally when JetStream has confirmed them, but can be earlier while the NATS store is full.
func (l *leader) whenReleased(then func()) {
	if l.log.Released() == l.log.Added() && len(l.onRelease) == 0 {
		then()
		return
	}
	l.onRelease = append(l.onRelease, barrier{l.log.Added(), then})
}

// proveLeadership makes the next commit write a journal record even if there are no decisions. A deposed leader cannot
// write that record, so it never sends an answer that waits for the commit.
//
// Call it before a negative answer, such as telling an app that it has lost a job. From a deposed leader, such an
// answer could be wrong, because that leader does not know what its successor has delivered.
func (l *leader) proveLeadership() {
	if !l.m.isDisabled(ruleRefusalProof) {
		l.log.Force()
	}
}

// flushSoon schedules a journal write to run after the events that have already arrived, so that their decisions share
// one record. That saves writes, because apps typically report results and request new jobs at the same time.
func (l *leader) flushSoon() {
	if !l.flushing && l.log.Due() {
		l.flushing = true
		l.w.Soon(l.flush)
	}
}

// flush starts writing the pending operations to the journal. If this process was paused, the server might have
// restarted unnoticed, so the journal's last record is verified first.
func (l *leader) flush() {
	l.flushing = false
	if l.isStopped() {
		return
	}
	now := l.w.Now()
	if l.phase == serving && l.wasFrozen(now) {
		l.log.RequireVerify()
	}
	l.collectEffects()
	l.log.SetLimit(l.q.JournalBytes())
	l.log.Flush(now)
	l.runLogEffects()
}

// runLogEffects starts each action that the journal's state machine (l.log) has requested, such as a write, a read or a
// timer.
func (l *leader) runLogEffects() {
	for e, ok := l.log.Next(); ok && !l.isStopped(); e, ok = l.log.Next() {
		l.performEffect(e)
	}
}

func (l *leader) performEffect(e wal.Effect) {
	o := effectReporter{l, e.ID}
	switch e.Kind {
	case wal.Gate:
		l.gatedAt = l.w.Now()
		l.trackerOrNoop().Before(o.proceed)
	case wal.Append:
		l.w.Append(e.Seq, e.Data, o.written)
	case wal.ReadNext:
		l.w.Next(e.Seq, o.read)
	case wal.ReadLast:
		l.readLast(e.Err != nil, o)
	case wal.Trim:
		l.w.Trim(e.Seq, o.done)
	case wal.Create:
		l.w.MakeJournal(o.done)
	case wal.Spill:
		l.q.NoteDeleted(e.Seqs)
		l.w.Remove(journal.Op{Kind: journal.Clean, Seqs: e.Seqs}, o.done)
	case wal.Salvage:
		l.salvage(o.done)
	case wal.DeleteFinished:
		l.deleteAllFinished(o.done)
	case wal.Pause:
		l.w.After(l.writeRetryDelay(e.Err), o.proceed)
	case wal.Advance:
		l.handleLogAdvance()
	case wal.Warn:
		l.m.log.Error(e.Err.Error())
	case wal.Close:
		l.handleLogClosed(e.Err)
	}
}

// readLast reads the journal's last record, and passes it to the given reporter.
//
// The "missing" argument is true if a journal write got no answer, which can be the only sign that the server lost
// power. In that case readLast checks the queue's stream first, so that the leader steps down if its unwritten record
// refers to lost messages. It waits only briefly for that check, because acks are waiting too, and the stream's NATS
// servers might be busy with their own election.
func (l *leader) readLast(missing bool, o effectReporter) {
	if !missing || l.q == nil {
		l.w.Last(o.read)
		return
	}
	began := false
	read := func() {
		if !began {
			began = true
			l.w.Last(o.read)
		}
	}
	l.w.After(l.m.o.Beat/4, read)
	l.w.Look(func(Ends, error) { read() })
}

// effectReporter passes the result of one I/O action back to the journal's state machine (leader.log), which requested
// the action. The id field identifies that request.
type effectReporter struct {
	l  *leader
	id uint64
}

func (o effectReporter) proceed()                      { o.read(nil, 0, nil) }
func (o effectReporter) done(err error)                { o.read(nil, 0, err) }
func (o effectReporter) written(seq uint64, err error) { o.read(nil, seq, err) }

func (o effectReporter) read(data []byte, seq uint64, err error) {
	if !o.l.isStopped() {
		o.l.log.Step(o.l.w.Now(), wal.Result{ID: o.id, Seq: seq, Data: data, Err: err})
		o.l.runLogEffects()
	}
}

// busyPause caps the first retry delay after ErrBusy. It is short because replicas agree on a write within
// milliseconds.
const busyPause = 2 * time.Millisecond

// writeRetryDelay records err as the reason why a journal write failed, and returns the delay before the retry.
func (l *leader) writeRetryDelay(err error) time.Duration {
	l.recordResult(writingJournal, err)
	switch {
	case errors.Is(err, ErrBusy):
		return l.w.Chance(busyPause) + l.failures.backoff(l.w.Now(), l.m.o.Beat)
	case errors.Is(err, ErrNoRoom): // no backoff: acks wait for the retry, and only acks free storage
		return l.m.minRetryDelay()
	}
	return l.m.retryDelay()
}

// handleLogAdvance runs when the writing of the journal has advanced, and calls the callbacks that were waiting for
// that progress. If this leader is still a candidate, its first record has been stored, so it has won the election.
func (l *leader) handleLogAdvance() {
	l.recordResult(writingJournal, l.log.Failure())
	if l.phase == candidate {
		l.handleElectionWon()
		return
	}
	l.retryHistoryAfterStall()
	l.runBarriers(&l.onStore, l.log.Stored())
	l.runBarriers(&l.onRelease, l.log.Released())
	l.moveDeadLetters()
	l.flushSoon()
}

// retryHistoryAfterStall makes the [Tracker] retry its writes to the job history at once, if the last journal record
// took longer than a heartbeat interval to write.
//
// Such a delay shows that all of NATS had stalled, and that the history itself is not broken. The next journal record
// must therefore wait for its history entries, instead of going ahead without them.
func (l *leader) retryHistoryAfterStall() {
	if l.gatedAt.IsZero() || l.log.Failure() != nil {
		return
	}
	if l.w.Now().Sub(l.gatedAt) > l.m.o.Beat {
		l.trackerOrNoop().Drain(func() {})
	}
	l.gatedAt = time.Time{}
}

func (l *leader) runBarriers(b *barriers, reached wal.Ticket) {
	for then := b.pop(reached); then != nil; then = b.pop(reached) {
		then()
	}
}

// handleLogClosed ends this agent's leadership because the journal can no longer be written. The argument is the cause.
func (l *leader) handleLogClosed(why error) {
	switch {
	case errors.Is(why, ErrForbidden):
		l.giveUp(why.Error())
	case errors.Is(why, wal.ErrDeposed) && !l.isReady():
		l.stop(lostElection)
	case errors.Is(why, wal.ErrDeposed):
		l.yield(why.Error())
	default:
		l.stop(why.Error())
	}
}

const (
	// idleAnchorHeartbeats is the interval between two runs of checkAnchor while the journal tracks no stored message.
	idleAnchorHeartbeats = 10
	// largeAnchorBytes is the size above which an idle leader replaces the anchor record with a new snapshot, instead
	// of reading it again for every check.
	largeAnchorBytes = 4 * wal.AnchorBytes
)

// checkAnchor verifies that the journal still has its anchor, the oldest record that a recovery needs. If the journal
// was purged, this leader can still rewrite the state from memory, which a successor could not.
func (l *leader) checkAnchor(now time.Time) {
	anchor, s := l.log.Anchor(), l.q.State()
	if anchor == 0 || len(s.Out)+len(s.Back)+s.Remains.Len() == 0 && now.Sub(l.anchorCheckedAt) < idleAnchorHeartbeats*l.m.o.Beat {
		return
	}
	l.anchorCheckedAt = now
	l.w.Next(anchor-1, func(data []byte, seq uint64, err error) {
		switch {
		case errors.Is(err, ErrNoStream):
			l.log.Force() // the failing write handles the missing journal
		case err != nil:
		case seq != anchor:
			l.log.ReportMissing(anchor)
		case len(data) > largeAnchorBytes && now.Sub(l.lastDecision) > idleAnchorHeartbeats*l.m.o.Beat && anchor == l.log.Anchor():
			l.log.RequestSnapshot()
		}
		l.runLogEffects()
		l.flushSoon()
	})
}
