package wal

// Kind says what an [Effect] asks for.
type Kind uint8

// The kinds of effects.
const (
	// Gate announces a record whose operations are fixed. It is sent when the owner answers.
	Gate Kind = iota + 1
	// Append writes Data behind the record Seq. The result has the new record's sequence. Data is valid until the log's next call.
	Append
	// ReadNext reads the first record behind Seq from the stream's leader. The result has no Data when there is none.
	ReadNext
	// ReadLast reads the last record in the same way. Err is set if the record under way has gone missing.
	ReadLast
	// Trim removes the records before Seq.
	Trim
	// Create makes the journal's stream.
	Create
	// Spill removes the finished messages Seqs from the queue's stream. That needs no room in a full store, makes some, and is
	// as durable as the record would be.
	Spill
	// Salvage asks a candidate to recover the state and remove its finished messages, because there is no room for its first
	// record. The log may then trim records that a recovery needs, so the candidate must keep that state.
	Salvage
	// Pause waits before a retry. Err is the reason.
	Pause
	// Advance says that [Log.Stored] or [Log.Released] may have moved, and that another record can be flushed.
	Advance
	// Warn reports damage in Err that the log is repairing.
	Warn
	// Close ends the term, for the reason in Err. No effect follows.
	Close
)

// Effect is something that the owner of a log must do. If it has an ID, the log needs its [Result].
type Effect struct {
	Kind Kind
	ID   uint64
	Seq  uint64
	Seqs []uint64
	Data []byte
	Err  error
}

// Result is the outcome of an effect. The log ignores one that it no longer waits for.
type Result struct {
	ID   uint64
	Seq  uint64
	Data []byte
	Err  error
}

// Next removes and returns the oldest effect.
func (l *Log) Next() (e Effect, ok bool) {
	if len(l.effects) == 0 {
		return e, false
	}
	e = l.effects[0]
	l.effects = l.effects[:copy(l.effects, l.effects[1:])]
	return e, true
}

// emit asks for an effect that no phase waits for.
func (l *Log) emit(e Effect) { l.effects = append(l.effects, e) }

// await asks for an effect, and waits for its result in a phase.
func (l *Log) await(p phase, e Effect) {
	l.awaited++
	l.phase, e.ID = p, l.awaited
	l.emit(e)
}
