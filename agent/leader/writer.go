package leader

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/wal"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// writer feeds the queue's decisions to the log, and carries out the log's effects.
type writer struct {
	log             *wal.Log
	onRelease       barriers
	onStore         barriers
	flushing        bool      // a flush is scheduled
	lastDecision    time.Time // when the latest operation was
	gatedAt         time.Time // when the record under way was announced; zero if there is none
	anchorCheckedAt time.Time // when the log's anchor was looked for
}

// barriers are calls that wait for positions of the log, in ascending order.
type barriers []barrier

type barrier struct {
	at   wal.Ticket
	then func()
}

// pop removes the first call if its position is reached.
func (b *barriers) pop(reached wal.Ticket) func() {
	list := *b
	if len(list) == 0 || list[0].at > reached {
		return nil
	}
	then := list[0].then
	list[0], *b = barrier{}, list[1:]
	return then
}

// commit writes the queue's decisions into the journal, and calls then when the journal has them and all earlier ones.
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

// collectEffects moves the queue's decisions to the log, and has their other effects wait for that. It returns them all.
func (l *leader) collectEffects() queue.Effects {
	e := l.q.Effects()
	for i := range e.Ops {
		if o := &e.Ops[i]; o.Kind == journal.Done && o.Why != journal.Acked && !o.Unseen && l.m.o.Finished != nil {
			l.m.o.Finished(o.Why, queue.AddressOf(l.q.Definition(), o.Line))
		}
	}
	l.log.Add(e.Ops...)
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

// whenReleased calls then when all operations in the log may take effect.
func (l *leader) whenReleased(then func()) {
	if l.log.Released() == l.log.Added() && len(l.onRelease) == 0 {
		then()
		return
	}
	l.onRelease = append(l.onRelease, barrier{l.log.Added(), then})
}

// proveLeadership forces a record before an app is told that it has lost a message. A leader that was replaced does not know what its
// successor has handed out.
func (l *leader) proveLeadership() {
	if !l.m.isDisabled(ruleRefusalProof) {
		l.log.Force()
	}
}

// flushSoon writes what is pending together with the decisions about everything else that has arrived: apps settle and ask for more
// at the same time.
func (l *leader) flushSoon() {
	if !l.flushing && l.log.Due() {
		l.flushing = true
		l.w.Soon(l.flush)
	}
}

func (l *leader) flush() {
	l.flushing = false
	if l.isStopped() {
		return
	}
	now := l.w.Now()
	if l.phase == serving && l.wasFrozen(now) {
		l.log.Doubt()
	}
	l.collectEffects()
	l.requireFeatures(now)
	l.log.Flush(now)
	l.runLogEffects()
}

// runLogEffects carries out the log's effects.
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
		l.w.Remove(journal.Op{Kind: journal.Clean, Seqs: e.Seqs}, o.done)
	case wal.Salvage:
		l.salvage(o.done)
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

// readLast reads the journal's last record. A write that has gone missing may be the only sign of a power cut, so then it looks at the
// stream first: that ends the term if the record is about lost messages. It waits only briefly, because acks do too, and the stream's servers
// may be choosing a leader.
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

// effectReporter reports the result of one effect to the log.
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

// busyPause bounds the first pause after ErrBusy: replicas agree on a write within milliseconds.
const busyPause = 2 * time.Millisecond

// writeRetryDelay notes why a record is not stored, and returns the pause before the next try.
func (l *leader) writeRetryDelay(err error) time.Duration {
	l.recordResult(writingJournal, err)
	switch {
	case errors.Is(err, ErrBusy):
		return l.w.Chance(busyPause) + l.failures.backoff(l.w.Now(), l.m.o.Beat)
	case errors.Is(err, ErrNoRoom): // acks wait for the next try, and only they make room
		return l.m.minRetryDelay()
	}
	return l.m.retryDelay()
}

// handleLogAdvance makes the calls that waited for the log.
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

// retryHistoryAfterStall has the history tried again at once after a record that was held up as well. Then NATS stood still, and the next record
// must not go ahead without its entries.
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

func (l *leader) handleLogClosed(why error) {
	switch {
	case errors.Is(why, ErrForbidden):
		l.giveUp(why.Error())
	case errors.Is(why, wal.ErrDeposed) && !l.isReady():
		l.stop(lostElection)
	default:
		l.stop(why.Error())
	}
}

const (
	// idleAnchorHeartbeats is the number of beats between two looks for the anchor while the journal knows of no stored message.
	idleAnchorHeartbeats = 10
	// largeAnchorBytes is the size from which an idle leader writes a new anchor rather than keep reading the old one.
	largeAnchorBytes = 4 * wal.AnchorBytes
)

// checkAnchor finds out whether somebody has purged the journal, while this leader can still write it again.
func (l *leader) checkAnchor(now time.Time) {
	anchor, s := l.log.Anchor(), l.q.State()
	if anchor == 0 || len(s.Out)+len(s.Back)+s.Remains.Len() == 0 && now.Sub(l.anchorCheckedAt) < idleAnchorHeartbeats*l.m.o.Beat {
		return
	}
	l.anchorCheckedAt = now
	l.w.Next(anchor-1, func(data []byte, seq uint64, err error) {
		switch {
		case errors.Is(err, ErrNoStream):
			l.log.Force() // the write finds out the rest
		case err != nil:
		case seq != anchor:
			l.log.Missing(anchor)
		case len(data) > largeAnchorBytes && now.Sub(l.lastDecision) > idleAnchorHeartbeats*l.m.o.Beat && anchor == l.log.Anchor():
			l.log.RequestSnapshot()
		}
		l.runLogEffects()
		l.flushSoon()
	})
}
