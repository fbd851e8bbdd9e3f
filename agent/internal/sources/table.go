package sources

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// maxPositions bounds the table. A definition has at most half as many sources, but servers before 2.15 let any publisher name one.
const maxPositions = 200

const (
	// minRestartPause is a pause between two copies in which the source's server may have restarted. JetStream waits for longer than this
	// before it reads a source again.
	minRestartPause = 100 * time.Millisecond
	// maxPauses bounds the positions that wait for [Table.TakePauses].
	maxPauses = 256
)

// Origin says where a copy came from. The zero value belongs to a message that no source has brought.
type Origin struct {
	Stream, Subject string // as in the source's definition
	Seq             uint64
	Identity        string // see [journal.SourcePosition]
	Event           bool   // the queue's subscription has brought it
	EventID         uint64 // see [journal.SourcePosition]
}

// key names the source. A subscription has one position, whatever its patterns are.
func (o *Origin) key() string {
	if o.Event {
		return journal.Subscription
	}
	return keyOf(o.Stream, o.Subject)
}

// keyOf names a source. Its level and tenant are left out, so that changing them keeps its position.
func keyOf(stream, subject string) string { return stream + " " + subject }

// Verdict says what a message of the queue is.
type Verdict int

// The verdicts.
const (
	New     Verdict = iota // a job
	Repeat                 // a second copy, which must not start
	InDoubt                // either of them; it has to wait for [Table.Answer]
)

// Reply is what a source stream says to a [Question].
type Reply struct {
	// First is the first message that it has stored after the time; 0 if it has none.
	First uint64
	// HasOlder is true if it also has a message from before, which shows that it was not created anew since.
	HasOlder bool
}

// Question asks which messages a source stream has stored before and after a time.
type Question struct {
	Stream string
	After  time.Time

	key          string
	position     journal.SourcePosition // when it was asked
	upTo         uint64                 // the newest message of the queue that was stored by then
	sameIdentity bool                   // the copy in doubt comes from the very stream that the position is about
}

// Table is the sources of one queue. Make one with [NewTable].
type Table struct {
	state  *journal.State
	record func(journal.Op)

	changed map[string]bool // positions that the journal does not have yet
	written uint64          // the value of Scanned that it has
	// confirmed says, by source, up to which message of the queue an answer holds. It ends when the position changes.
	confirmed map[string]uint64
	question  *Question // the doubt that is being settled; nil if there is none
	asked     bool
	pauses    []journal.SourcePosition // see TakePauses
}

// NewTable returns a table over a state. record keeps an operation for the journal; the table has applied it already.
func NewTable(state *journal.State, record func(journal.Op)) *Table {
	return &Table{state: state, record: record, changed: map[string]bool{}, written: state.Sources.Scanned, confirmed: map[string]uint64{}}
}

// Define follows a definition. A source that it no longer has loses its position, except for what its stored copies say.
func (t *Table) Define(def *config.Queue) {
	var defined []string
	for _, s := range def.Sources {
		defined = append(defined, keyOf(s.Stream, s.Subject))
	}
	if len(def.Subscribe) > 0 {
		defined = append(defined, journal.Subscription)
	}
	for _, key := range defined {
		if p := t.positionOf(key); !p.Defined {
			p.Defined = true
			t.set(key, &p)
		}
	}
	for key, p := range t.state.Sources.Positions { // order does not matter: the entries are independent
		if p.Defined && !slices.Contains(defined, key) {
			t.set(key, nil)
		}
	}
}

// positionOf returns the position of a source. For an unknown one it restarts the scan, which may have passed its copies.
func (t *Table) positionOf(key string) journal.SourcePosition {
	p, known := t.state.Sources.Positions[key]
	if !known {
		t.state.Apply(&journal.Op{Kind: journal.Scanned})
		t.set(key, &p)
	}
	return p
}

func (t *Table) set(key string, p *journal.SourcePosition) {
	t.state.Apply(&journal.Op{Kind: journal.Source, Line: key, Position: p})
	t.changed[key] = true
	delete(t.confirmed, key)
}

// Judge returns the verdict on a message of the queue. It can be called any number of times, for messages in any order.
func (t *Table) Judge(seq uint64, from *Origin) Verdict {
	if from.Seq == 0 {
		return New
	}
	key := from.key()
	p := t.state.Sources.Positions[key]
	switch {
	case seq <= p.Copy.Seq || from.Seq > p.Seq:
		return New
	case t.Repeats(seq, from):
		return Repeat
	case t.question == nil:
		sameIdentity := p.Identity != "" && p.Identity == from.Identity
		t.question = &Question{Stream: from.Stream, After: p.Copy.At, key: key, position: p, upTo: seq, sameIdentity: sameIdentity}
	}
	return InDoubt
}

// Repeats reports whether a message is already known to be a repeat. Unlike [Table.Judge], it changes nothing.
func (t *Table) Repeats(seq uint64, from *Origin) bool {
	key := from.key()
	p := t.state.Sources.Positions[key]
	return from.Seq != 0 && seq > p.Copy.Seq && from.Seq <= p.Seq && seq <= t.confirmed[key]
}

// Events returns the position of the queue's subscription.
func (t *Table) Events() journal.SourcePosition {
	return t.state.Sources.Positions[journal.Subscription]
}

// TakePauses returns the positions at which the subscription has paused since the last call, the oldest first. If the event stream has
// lost its end, the last event that was copied before is one of these, or is the present position.
func (t *Table) TakePauses() []journal.SourcePosition {
	pauses := t.pauses
	t.pauses = nil
	return pauses
}

// Next returns the sequence of the queue from which the scan goes on. It is 0 for a queue without sources, which is not scanned.
func (t *Table) Next() uint64 {
	if len(t.state.Sources.Positions) == 0 {
		return 0
	}
	return t.state.Sources.Scanned + 1
}

// Scanned reports whether a message may be removed, because the positions reflect it.
func (t *Table) Scanned(seq uint64) bool { return t.Next() == 0 || seq < t.Next() }

// Scan takes the first message of the queue from a sequence on. Finish it first if it is a Repeat. The scan advances only if it stands
// within that range and the message is not in doubt.
func (t *Table) Scan(from uint64, m journal.Mark, origin *Origin) {
	var p journal.SourcePosition
	var key string
	if origin.Seq > 0 {
		key = origin.key()
		if _, known := t.state.Sources.Positions[key]; known || len(t.state.Sources.Positions) < maxPositions {
			p = t.positionOf(key)
		} else {
			origin = new(Origin)
		}
	}
	if next := t.Next(); next < max(from, 1) || next > m.Seq || t.Judge(m.Seq, origin) == InDoubt {
		return
	}
	if m.Seq > p.Copy.Seq && origin.Seq > p.Seq {
		if origin.Event && p.Seq > 0 && m.At.Sub(p.Copy.At).Abs() >= minRestartPause && len(t.pauses) < maxPauses {
			t.pauses = append(t.pauses, p)
		}
		p.Seq, p.Copy, p.Identity, p.EventID = origin.Seq, m, origin.Identity, origin.EventID
		if origin.Event {
			p.Copies++
		}
		t.set(key, new(p)) // with &p, every message of every queue would allocate a position
	}
	t.state.Apply(&journal.Op{Kind: journal.Scanned, Seq: m.Seq})
}

// Skip says that the queue has no message from one sequence up to and with another.
func (t *Table) Skip(from, to uint64) { t.Scan(from, journal.Mark{Seq: to}, new(Origin)) }

// Ask returns the open question, once. known is the newest message of the queue that is known to be stored.
func (t *Table) Ask(known uint64) (Question, bool) {
	if t.question == nil || t.asked {
		return Question{}, false
	}
	t.asked = true
	t.question.upTo = max(t.question.upTo, known)
	return *t.question, true
}

// Waiting reports whether a question is open.
func (t *Table) Waiting() bool { return t.question != nil }

// Answer settles a question. Use the zero Reply if the source could not be asked. It reports whether the source may have had other
// messages under sequences that were copied before, as it does when it was created anew.
func (t *Table) Answer(q *Question, r Reply) (renumbered bool) {
	t.question, t.asked = nil, false
	first := r.First
	if !r.HasOlder && !q.sameIdentity { // a new stream may have removed its first messages already
		first = 1
	}
	p := t.state.Sources.Positions[q.key]
	if p.Seq != q.position.Seq || p.Copy.Seq != q.position.Copy.Seq {
		return false // the answer is about an earlier position, so the next verdict asks again
	}
	if renumbered = first > 0 && first <= p.Seq; renumbered {
		p.Seq, p.EventID = first-1, 0
		p.Restarts++
		t.set(q.key, &p)
	}
	t.confirmed[q.key] = q.upTo
	return renumbered
}

// Flush records the changes since the last call. Call it before messages are removed. Until then a new leader finds the same by scanning.
func (t *Table) Flush() {
	now := &t.state.Sources
	if now.Scanned < t.written { // the journal must never have a new source together with an old scan
		t.record(journal.Op{Kind: journal.Scanned, Seq: now.Scanned})
		t.written = now.Scanned
	}
	for _, key := range slices.Sorted(maps.Keys(t.changed)) {
		op := journal.Op{Kind: journal.Source, Line: key}
		if p, kept := now.Positions[key]; kept {
			op.Position = &p
		}
		t.record(op)
	}
	clear(t.changed)
	if now.Scanned > t.written {
		t.record(journal.Op{Kind: journal.Scanned, Seq: now.Scanned})
		t.written = now.Scanned
	}
}
