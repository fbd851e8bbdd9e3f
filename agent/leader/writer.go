package leader

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// writer writes the journal: one record at a time, which takes along everything that was decided meanwhile.
type writer struct {
	last    uint64 // the last record that is known to be this leader's
	records uint64 // how many it has written, for their names
	pending []entry
	busy    []entry // in the record that is under way
	writing bool
	soon    bool      // what is pending will be written in a moment
	forced  bool      // a record is to be written, although nothing was decided
	proven  time.Time // when the last confirmed record was sent
	timer   time.Time // when due looks next

	from    uint64 // where recovery begins; see journal.Record
	since   int    // bytes of records since the last state
	count   int    // of those records
	size    int    // bytes of that state
	parts   [][]byte
	part    int    // how many of them were written
	fresh   bool   // a state is to be written soon
	first   uint64 // the record with the first part
	states  []kept // complete ones, the oldest first
	sent    time.Time
	silence func() // gives up waiting for the answer to the last record; nil when there is one
	full    int    // how many times in a row there was no room for a record
	scratch []byte
}

// faster is why an agent does not lead that lost an election.
const faster = "another agent was faster"

// entry holds decisions about messages that go into one journal record, and the call to make when JetStream has confirmed that.
type entry struct {
	ops     []journal.Op
	size    int      // theirs
	givenUp []uint64 // messages that were given up
	then    func()
}

// kept is a complete state that the journal has.
type kept struct {
	first uint64
	at    time.Time
}

const (
	// recordBytes bounds the operations of a record; more go into the next one. With a part of a state it has to fit into the 1 MiB that a server
	// takes unless it is told otherwise.
	recordBytes = 256 << 10
	// partBytes is about how large the parts of states are.
	partBytes = 256 << 10
	// longRead is how many records a new leader should have to read at most: that takes time in which nobody is served.
	longRead = 1000
)

// commit writes the queue's decisions into the journal, and calls then when the journal has them and all earlier ones.
func (l *leader) commit(then func()) {
	ops := l.q.Decided()
	for i := range ops {
		if o := &ops[i]; o.Kind == journal.Done && o.Why != journal.Acked && l.m.o.Finished != nil {
			l.m.o.Finished(o.Why, queue.AddressOf(l.q.Definition(), o.Line))
		}
	}
	idle := len(l.pending) == 0 && !l.writing
	switch {
	case len(ops) > 0:
		n, size := fit(ops)
		for ; n < len(ops); n, size = fit(ops) {
			l.pending = append(l.pending, entry{ops: ops[:n:n], size: size})
			ops = ops[n:]
		}
		e := entry{ops, size, l.q.GivenUp(), then}
		if l.m.breaks(ruleIntent) {
			l.deadLetters, e.givenUp = append(l.deadLetters, e.givenUp...), nil
		}
		l.pending = append(l.pending, e)
	case then == nil:
		return
	case idle && !l.forced || l.m.breaks(ruleBarrier):
		then()
		return
	case len(l.pending) > 0 || l.forced:
		l.pending = append(l.pending, entry{then: then})
	default:
		l.busy = append(l.busy, entry{then: then})
	}
	l.writeSoon()
}

// fit returns how many of the operations have room in one record, at least one, and their size.
func fit(ops []journal.Op) (n, size int) {
	for ; n < len(ops); n++ {
		more := ops[n].Size()
		if n > 0 && size+more > recordBytes {
			break
		}
		size += more
	}
	return n, size
}

// prove forces a record, even an empty one: only a confirmed record shows that this leader still leads.
func (l *leader) prove() { l.forced = true }

// refuse forces a record before an app is told that it has lost a message. A leader that was replaced does not know what its
// successor has handed out.
func (l *leader) refuse() {
	if !l.m.breaks(ruleRefusal) {
		l.prove()
	}
}

// writeSoon writes what is pending together with what is decided about everything else that has arrived: apps send their settlements and
// ask for more at the same time.
func (l *leader) writeSoon() {
	if l.soon || l.writing {
		return
	}
	l.soon = true
	l.w.Soon(func() { l.soon = false; l.write() })
}

func (l *leader) write() {
	if l.writing || l.stopped || len(l.pending) == 0 && !l.forced && l.part == len(l.parts) {
		return
	}
	l.writing, l.forced = true, false
	n, ops, size := 0, 0, 0
	for n < len(l.pending) && (n == 0 || size+l.pending[n].size <= recordBytes) {
		ops, size = ops+len(l.pending[n].ops), size+l.pending[n].size
		n++
	}
	l.busy = l.pending[:n:n]
	l.pending = append([]entry(nil), l.pending[n:]...)
	r := l.record()
	r.Stream = l.q.State().Stream
	r.Ops = make([]journal.Op, 0, ops)
	for _, e := range l.busy {
		r.Ops = append(r.Ops, e.ops...)
	}
	l.snapshot(r)
	l.tracked().Before(func() { l.append(r, func() { l.written(r) }) })
}

func (l *leader) record() *journal.Record {
	l.records++
	return &journal.Record{Writing: journal.Writing{By: l.m.o.Boot, N: l.records}, Term: l.term, From: l.from, Seen: l.seen()}
}

func (l *leader) seen() journal.Mark {
	if l.q == nil {
		return journal.Mark{}
	}
	return l.q.State().Seen
}

// snapshot puts the next part of a state into a record. A new state begins when the records since the last one have outgrown it, and
// nothing is decided that is not in this record.
func (l *leader) snapshot(r *journal.Record) {
	if l.part == len(l.parts) {
		due := l.since >= l.size && (l.since >= l.m.o.Snapshot || l.count >= longRead)
		if !due && !l.fresh || len(l.pending) > 0 || l.full > 0 {
			return
		}
		l.parts, l.part, l.fresh = journal.Split(l.q.State().Encode(), partBytes), 0, false
		l.since, l.count, l.size = 0, 0, 0
		for _, p := range l.parts {
			l.size += len(p)
		}
	}
	r.Part = &journal.Part{Number: l.part + 1, Of: len(l.parts), Data: l.parts[l.part]}
	if l.part > 0 {
		r.Part.First = l.first
	}
}

// written makes the calls that waited for a record, once that is confirmed.
func (l *leader) written(r *journal.Record) {
	l.full = 0
	if p := r.Part; p != nil {
		if p.Number == 1 {
			l.first = l.last
		}
		if l.part++; p.Number == p.Of {
			l.parts, l.part = nil, 0
			l.from = l.first
			l.trim()
		}
	}
	l.writing = false
	done := l.busy
	l.busy = nil
	for _, e := range done {
		l.deadLetters = append(l.deadLetters, e.givenUp...)
		if e.then != nil {
			e.then()
		}
	}
	l.moveDeadLetters()
	l.writeSoon()
}

// trim removes the records that no recovery will need: those before the newest state that is surely on the server's disk, but for
// the ones before it, which are a reserve: whoever wants to lead while the store is full gives them up.
func (l *leader) trim() {
	now := l.w.Now()
	l.states = append(l.states, kept{l.first, now})
	sure := -1
	for i, s := range l.states {
		if now.Sub(s.at) > 2*l.m.o.Sync || l.m.breaks(ruleTrim) {
			sure = i
		}
	}
	if sure--; sure > 0 {
		l.states = l.states[sure:]
		l.w.Trim(l.states[0].first, func(error) {})
	}
}

// append writes one record, and calls then when the journal has it. It gives up only if another record has its place.
func (l *leader) append(r *journal.Record, then func()) {
	sent := l.w.Now()
	l.scratch = r.Encode(l.scratch[:0])
	if r.Part == nil {
		l.since += len(l.scratch)
		l.count++
	}
	confirmed := func(seq uint64) {
		l.last, l.proven = seq, sent
		then()
	}
	again := func() { l.append(r, then) }
	answered := false
	answer := func(seq uint64, err error) {
		if answered {
			return
		}
		answered, l.silence = true, nil
		switch {
		case l.stopped:
		case err == nil:
			confirmed(seq)
		case errors.Is(err, ErrBusy):
			l.w.After(l.w.Chance(2*time.Millisecond), l.unless(again))
		case errors.Is(err, ErrNoRoom):
			l.noRoom(r, again)
		case errors.Is(err, ErrNoStream):
			l.lostJournal()
		case errors.Is(err, ErrForbidden):
			l.giveUp(err.Error())
		case l.m.breaks(ruleResolve):
			l.stop("a record was refused, or not answered")
		default:
			l.resolve(r, confirmed, again)
		}
	}
	l.sent, l.silence = sent, func() { answer(0, errSlow) }
	l.w.Append(l.last, l.scratch, answer)
}

var errSlow = errors.New("leader: no answer yet")

// checkLastRecord looks for the last record by itself when there is no answer after a quarter of a beat. Members that wait for much longer
// believe that nobody leads.
func (l *leader) checkLastRecord() {
	if l.stopped {
		return
	}
	l.w.After(l.m.o.Beat/4, l.checkLastRecord)
	if l.silence != nil && l.w.Now().Sub(l.sent) >= l.m.o.Beat/4 {
		l.silence()
	}
}

// unless calls f unless the leader has stopped.
func (l *leader) unless(f func()) func() {
	return func() {
		if !l.stopped {
			f()
		}
	}
}

// resolve finds out whether a record was stored, by reading the journal behind the last confirmed one.
func (l *leader) resolve(r *journal.Record, confirmed func(uint64), again func()) {
	l.w.Next(l.last, func(data []byte, seq uint64, err error) {
		if l.stopped {
			return
		}
		if errors.Is(err, ErrNoStream) {
			l.lostJournal()
			return
		}
		if err != nil {
			l.w.After(l.m.pause(), l.unless(func() { l.resolve(r, confirmed, again) }))
			return
		}
		if data == nil {
			l.unwritten(again)
			return
		}
		found, err := journal.Decode(data)
		if err == nil && found.Writing == r.Writing {
			confirmed(seq)
			return
		}
		if l.ready {
			l.stop("another agent has written the next record of the journal")
		} else {
			l.stop(faster)
		}
	})
}

// unwritten sends a record again that did not arrive, unless the server has lost the one before it.
func (l *leader) unwritten(again func()) {
	l.w.Last(func(_ []byte, last uint64, err error) {
		switch {
		case l.stopped:
		case err == nil && last < l.last:
			l.stop("the journal has lost its end")
		case err != nil:
			l.w.After(l.m.pause(), l.unless(func() { l.unwritten(again) }))
		default:
			again()
		}
	})
}

// fullTries is how many times a record is refused for want of room before the journal's reserve goes.
const fullTries = 16

// noRoom handles a full store. The record's place was right, so this agent still leads. What the record finishes is deleted,
// which needs no room and makes some; everything is answered, and the record is written when it can be.
func (l *leader) noRoom(r *journal.Record, again func()) {
	if l.m.breaks(ruleRoom) {
		l.w.After(5*time.Millisecond, l.unless(again))
		return
	}
	if r.Lead { // who wants to lead uses what the journal has in reserve
		l.reserve(l.unless(again))
		return
	}
	if l.full++; l.full%fullTries == 0 && len(l.states) > 1 { // perhaps it is the journal that fills the store
		l.states = l.states[len(l.states)-1:]
		l.w.Trim(l.states[0].first, func(error) {})
	}
	l.busy, l.pending = append(l.busy, l.pending...), nil // also what did not fit into this record: it may be what makes room
	var done []uint64
	for _, e := range l.busy {
		for i := range e.ops {
			if e.ops[i].Kind == journal.Done {
				done = append(done, e.ops[i].Seq)
			}
		}
	}
	l.w.Remove(journal.Op{Kind: journal.Clean, Seqs: done}, func(err error) {
		if l.stopped {
			return
		}
		if err != nil {
			l.w.After(l.m.pause(), l.unless(again))
			return
		}
		owed := make([]entry, 0, len(l.busy)+len(l.pending))
		answered := l.busy
		l.busy = nil
		for _, e := range answered {
			if e.ops != nil {
				owed = append(owed, entry{e.ops, e.size, e.givenUp, nil})
			}
		}
		l.pending = append(owed, l.pending...)
		l.parts, l.part, l.fresh = nil, 0, l.fresh || r.Part != nil
		for _, e := range answered {
			if e.then != nil {
				e.then()
			}
		}
		l.w.After(l.m.pause(), func() {
			l.pending, l.busy = append(l.busy, l.pending...), nil // what was decided meanwhile
			l.writing = false
			l.write()
		})
	})
}

// lostJournal makes a deleted journal again, and writes the leader's whole state into it.
func (l *leader) lostJournal() {
	if !l.ready {
		l.stop("the journal does not exist")
		return
	}
	l.m.log.Error("the queue's journal is gone; making it again with all that this leader knows")
	l.w.MakeJournal(func(err error) {
		if l.stopped {
			return
		}
		if err != nil {
			l.stop("the journal was deleted, and cannot be made again: " + err.Error())
			return
		}
		l.last, l.from, l.states, l.parts, l.part, l.fresh = 0, 0, nil, nil, 0, true
		l.pending, l.busy = append(l.busy, l.pending...), nil
		l.writing, l.forced = false, true
		l.write()
	})
}
