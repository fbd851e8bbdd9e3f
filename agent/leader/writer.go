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
	log       *wal.Log
	onRelease barriers
	onStore   barriers
	flushing  bool      // a flush is scheduled
	decided   time.Time // when the latest operation was
	gated     time.Time // when the record under way was announced; zero if there is none
	anchored  time.Time // when the log's anchor was looked for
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
	decided := len(l.collect().Ops) > 0
	switch {
	case then == nil:
	case !decided && l.m.breaks(ruleBarrier):
		then()
	default:
		l.whenReleased(then)
	}
	l.flushSoon()
}

// collect moves the queue's decisions to the log, and has their other effects wait for that. It returns them all.
func (l *leader) collect() queue.Effects {
	e := l.q.Effects()
	for i := range e.Ops {
		if o := &e.Ops[i]; o.Kind == journal.Done && o.Why != journal.Acked && !o.Unseen && l.m.o.Finished != nil {
			l.m.o.Finished(o.Why, queue.AddressOf(l.q.Definition(), o.Line))
		}
	}
	l.log.Add(e.Ops...)
	if len(e.Ops) > 0 {
		l.decided = l.w.Now()
	}
	l.pushRevocations(e.Revocations)
	if e.Resume {
		l.resume()
	}
	if removals := e.Removals; len(removals) > 0 {
		l.removals.plan(removals)
		l.whenReleased(func() { l.beginRemovals(removals) })
	}
	switch givenUp := e.GivenUp; {
	case len(givenUp) == 0:
	case l.log.Stored() == l.log.Added() || l.m.breaks(ruleIntent):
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

// refuse forces a record before an app is told that it has lost a message. A leader that was replaced does not know what its
// successor has handed out.
func (l *leader) refuse() {
	if !l.m.breaks(ruleRefusal) {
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
	if l.stopped() {
		return
	}
	now := l.w.Now()
	if l.phase == serving && l.stoodStill(now) {
		l.log.Doubt()
	}
	l.collect()
	l.requireFeatures(now)
	l.log.Flush(now)
	l.drive()
}

// drive carries out the log's effects.
func (l *leader) drive() {
	for e, ok := l.log.Next(); ok && !l.stopped(); e, ok = l.log.Next() {
		l.perform(e)
	}
}

func (l *leader) perform(e wal.Effect) {
	o := outcome{l, e.ID}
	switch e.Kind {
	case wal.Gate:
		l.gated = l.w.Now()
		l.tracked().Before(o.proceed)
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
		l.w.After(l.pauseAfter(e.Err), o.proceed)
	case wal.Advance:
		l.advanced()
	case wal.Warn:
		l.m.log.Error(e.Err.Error())
	case wal.Close:
		l.logClosed(e.Err)
	}
}

// readLast reads the journal's last record. A write that has gone missing may be the only sign of a power cut, so then it looks at the
// stream first: that ends the term if the record is about lost messages. It waits only briefly, because acks do too, and the stream's servers
// may be choosing a leader.
func (l *leader) readLast(missing bool, o outcome) {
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

// outcome reports the result of one effect to the log.
type outcome struct {
	l  *leader
	id uint64
}

func (o outcome) proceed()                      { o.read(nil, 0, nil) }
func (o outcome) done(err error)                { o.read(nil, 0, err) }
func (o outcome) written(seq uint64, err error) { o.read(nil, seq, err) }

func (o outcome) read(data []byte, seq uint64, err error) {
	if !o.l.stopped() {
		o.l.log.Step(o.l.w.Now(), wal.Result{ID: o.id, Seq: seq, Data: data, Err: err})
		o.l.drive()
	}
}

// busyPause bounds the first pause after ErrBusy: replicas agree on a write within milliseconds.
const busyPause = 2 * time.Millisecond

// pauseAfter notes why a record is not stored, and returns the pause before the next try.
func (l *leader) pauseAfter(err error) time.Duration {
	l.observe(writingJournal, err)
	switch {
	case errors.Is(err, ErrBusy):
		return l.w.Chance(busyPause) + l.failures.backoff(l.w.Now(), l.m.o.Beat)
	case errors.Is(err, ErrNoRoom): // acks wait for the next try, and only they make room
		return l.m.shortPause()
	}
	return l.m.pause()
}

// advanced makes the calls that waited for the log.
func (l *leader) advanced() {
	l.observe(writingJournal, l.log.Failure())
	if l.phase == candidate {
		l.won()
		return
	}
	l.forgiveHistory()
	l.pass(&l.onStore, l.log.Stored())
	l.pass(&l.onRelease, l.log.Released())
	l.moveDeadLetters()
	l.flushSoon()
}

// forgiveHistory has the history tried again at once after a record that was held up as well. Then NATS stood still, and the next record
// must not go ahead without its entries.
func (l *leader) forgiveHistory() {
	if l.gated.IsZero() || l.log.Failure() != nil {
		return
	}
	if l.w.Now().Sub(l.gated) > l.m.o.Beat {
		l.tracked().Drain(func() {})
	}
	l.gated = time.Time{}
}

func (l *leader) pass(b *barriers, reached wal.Ticket) {
	for then := b.pop(reached); then != nil; then = b.pop(reached) {
		then()
	}
}

func (l *leader) logClosed(why error) {
	switch {
	case errors.Is(why, ErrForbidden):
		l.giveUp(why.Error())
	case errors.Is(why, wal.ErrDeposed) && !l.ready():
		l.stop(faster)
	default:
		l.stop(why.Error())
	}
}

const (
	// idleAnchor is the number of beats between two looks for the anchor while the journal knows of no stored message.
	idleAnchor = 10
	// heavyAnchor is the size from which an idle leader writes a new anchor rather than keep reading the old one.
	heavyAnchor = 4 * wal.AnchorBytes
)

// checkAnchor finds out whether somebody has purged the journal, while this leader can still write it again.
func (l *leader) checkAnchor(now time.Time) {
	anchor, s := l.log.Anchor(), l.q.State()
	if anchor == 0 || len(s.Out)+len(s.Back)+s.Remains.Len() == 0 && now.Sub(l.anchored) < idleAnchor*l.m.o.Beat {
		return
	}
	l.anchored = now
	l.w.Next(anchor-1, func(data []byte, seq uint64, err error) {
		switch {
		case errors.Is(err, ErrNoStream):
			l.log.Force() // the write finds out the rest
		case err != nil:
		case seq != anchor:
			l.log.Missing(anchor)
		case len(data) > heavyAnchor && now.Sub(l.decided) > idleAnchor*l.m.o.Beat && anchor == l.log.Anchor():
			l.log.RequestSnapshot()
		}
		l.drive()
		l.flushSoon()
	})
}
