package sources

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// maxPositions limits the number of sources that the table tracks. A queue's definition has at most half as many, but
// NATS servers before 2.15 let any publisher name a source in a header.
const maxPositions = 200

const (
	// minRestartPause is the shortest gap between two copied messages during which the source's server may have
	// restarted. After a restart, JetStream waits longer than this before it reads the source again.
	minRestartPause = 100 * time.Millisecond
	// maxPauses limits the number of positions that are buffered for [Table.TakePauses].
	maxPauses = 256
)

// Origin says where a message in the queue was copied from: it identifies the original message in a source stream. It
// is the zero value for a message that was published to the queue directly.
type Origin struct {
	Stream, Subject string // as in the source's definition
	Seq             uint64
	Identity        string // see [journal.SourcePosition]
	Event           bool   // the message came from the queue's event subscription
	EventID         uint64 // see [journal.SourcePosition]
}

// key returns the map key under which the table records how far this origin's source has been copied. A queue's event
// subscription has a single key, regardless of its topic patterns.
func (o *Origin) key() string {
	if o.Event {
		return journal.Subscription
	}
	return keyOf(o.Stream, o.Subject)
}

// keyOf returns the map key under which the table records how far a source stream has been copied. The key omits the
// priority level and the tenant that are configured for the source, so that changing them does not lose the position.
func keyOf(stream, subject string) string { return stream + " " + subject }

// Verdict says whether a message in the queue is a new job, or a repeated copy of a source's message.
type Verdict int

// The possible results of [Table.Judge].
const (
	New     Verdict = iota // a new job
	Repeat                 // a second copy, which must not start
	InDoubt                // unknown; the message must wait for [Table.Answer]
)

// Reply is the result of querying a source stream as described by a [Question].
type Reply struct {
	// First is the sequence of the first message that the source stored after [Question.After], or 0 if there is none.
	First uint64
	// HasOlder is true if the source also has an older message, which proves that it has not been recreated since then.
	HasOlder bool
}

// Question is a query that asks a source stream which messages it stored before and after a given time. It is sent when
// the queue receives a message whose source sequence is no higher than one that was already copied. The reply shows
// whether the stream was recreated, in which case the message is new and not a repeated copy.
type Question struct {
	Stream string
	After  time.Time

	key          string
	position     journal.SourcePosition // the source's position when the question was created
	upTo         uint64                 // the queue's newest stored sequence when the question was asked
	sameIdentity bool                   // the copy in doubt has the same stream identity as the position
}

// Table tracks how far each source of one queue has been copied. Create it with [NewTable].
type Table struct {
	state  *journal.State
	record func(journal.Op)

	changed map[string]bool // the keys of the positions that are not in the journal yet
	written uint64          // the value of Scanned that is in the journal
	// confirmed maps each source to the queue sequence up to which its latest reply is valid. The entry is deleted when
	// the source's position changes.
	confirmed map[string]uint64
	question  *Question // the open question, or nil
	asked     bool
	pauses    []journal.SourcePosition // see TakePauses
}

// NewTable returns a table that keeps its positions in the journal's state. The table applies each operation to that
// state itself. It later passes the operation to the record callback, which must write it to the journal.
func NewTable(state *journal.State, record func(journal.Op)) *Table {
	return &Table{state: state, record: record, changed: map[string]bool{}, written: state.Sources.Scanned, confirmed: map[string]uint64{}}
}

// Define updates the tracked source streams to match a queue's definition. The table forgets how far a removed source
// was copied. A later scan of the queue can recover that position from the copies that are still stored.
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

// positionOf returns how far the source with the given key has been copied. If the source is unknown, positionOf adds
// it and restarts the scan of the queue's messages, because the scan might already have passed messages from that
// source.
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

// Judge reports whether a message in the queue is a new job, or a repeated copy of a message from its source stream. If
// only the source stream can tell, Judge returns [InDoubt] and opens a [Question] for that stream, unless a question is
// already open. Judge can be called repeatedly, and for messages in any order.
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

// Repeats reports whether the queue's message seq is already known to be a repeated copy from its source. Unlike
// [Table.Judge], it changes nothing.
func (t *Table) Repeats(seq uint64, from *Origin) bool {
	key := from.key()
	p := t.state.Sources.Positions[key]
	return from.Seq != 0 && seq > p.Copy.Seq && from.Seq <= p.Seq && seq <= t.confirmed[key]
}

// Events returns how far the queue's event subscription has been copied.
func (t *Table) Events() journal.SourcePosition {
	return t.state.Sources.Positions[journal.Subscription]
}

// TakePauses returns the positions in the event stream at which copying into the queue has paused since the last call,
// oldest first.
//
// A pause can mean that the event stream's server restarted, and a restart can lose the newest events. If events were
// lost, then the last event that was copied before the loss is at one of the returned positions, or at the current
// position.
func (t *Table) TakePauses() []journal.SourcePosition {
	pauses := t.pauses
	t.pauses = nil
	return pauses
}

// Next returns the queue sequence at which the scan for copied messages continues. It returns 0 for a queue without
// sources, which needs no scan.
func (t *Table) Next() uint64 {
	if len(t.state.Sources.Positions) == 0 {
		return 0
	}
	return t.state.Sources.Scanned + 1
}

// Scanned reports whether the table has already examined the queue's message with the given sequence, and updated its
// source's position. Only then is it safe to remove the message. Scanned is always true if the table tracks no source.
func (t *Table) Scanned(seq uint64) bool { return t.Next() == 0 || seq < t.Next() }

// Scan examines the next message of the queue, and updates how far that message's source has been copied. m must be the
// queue's first message at or after the given start sequence. If [Table.Judge] calls m a [Repeat], the caller must
// finish m before this call.
//
// The scan advances only if [Table.Next] lies between the start sequence and m, and if Judge does not return [InDoubt]
// for m.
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
		// With &p, p would escape to the heap for every message of every queue.
		t.set(key, new(p))
	}
	t.state.Apply(&journal.Op{Kind: journal.Scanned, Seq: m.Seq})
}

// Skip advances the scan of the queue's messages over a range of sequences in which the queue has no message. The range
// includes both of its ends.
func (t *Table) Skip(from, to uint64) { t.Scan(from, journal.Mark{Seq: to}, new(Origin)) }

// Ask returns the query that the caller must send to a source stream. It returns false if no query is open, or if it
// has already returned the open one. The argument is the queue's newest sequence that is known to be stored.
func (t *Table) Ask(known uint64) (Question, bool) {
	if t.question == nil || t.asked {
		return Question{}, false
	}
	t.asked = true
	t.question.upTo = max(t.question.upTo, known)
	return *t.question, true
}

// Waiting reports whether a query to a source stream is open, and needs a call of [Table.Answer].
func (t *Table) Waiting() bool { return t.question != nil }

// Answer closes a query with the source stream's reply. Pass the zero Reply if the source could not be queried.
//
// Answer returns true if the source might have reused sequences that were already copied, for example because it was
// recreated. In that case it moves the source's position back, so that the messages with those sequences count as new.
func (t *Table) Answer(q *Question, r Reply) (renumbered bool) {
	t.question, t.asked = nil, false
	first := r.First
	if !r.HasOlder && !q.sameIdentity { // a recreated stream may already have removed its first messages
		first = 1
	}
	p := t.state.Sources.Positions[q.key]
	if p.Seq != q.position.Seq || p.Copy.Seq != q.position.Copy.Seq {
		// The reply concerns an earlier position, so the next call of Judge asks again.
		return false
	}
	if renumbered = first > 0 && first <= p.Seq; renumbered {
		p.Seq, p.EventID = first-1, 0
		p.Restarts++
		t.set(q.key, &p)
	}
	t.confirmed[q.key] = q.upTo
	return renumbered
}

// Flush writes to the journal how far each source has been copied, if that has changed since the last call. Call it
// before removing messages from the queue. As long as the messages are stored, no write is needed, because a new leader
// would find the same positions by scanning them.
func (t *Table) Flush() {
	now := &t.state.Sources
	// Record a restart of the scan first. The journal must never have a new source together with the old scan position.
	if now.Scanned < t.written {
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
