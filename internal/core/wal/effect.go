package wal

// Kind is the type of action that an [Effect] requests.
type Kind uint8

// The kinds of effects.
const (
	// Gate announces that the next record's operations are fixed. The log sends the record once the owner reports a
	// result.
	Gate Kind = iota + 1
	// Append writes Data as the successor of the record Seq. The result must have the new record's sequence. Data is
	// valid until the next call to the log.
	Append
	// ReadNext reads the first record after Seq from the stream's leader. The result has no Data if there is no such
	// record.
	ReadNext
	// ReadLast reads the journal's last record from the stream's leader. The effect's Err is set if the record in
	// flight has gone missing.
	ReadLast
	// Trim removes the records before Seq.
	Trim
	// Create creates the journal's stream.
	Create
	// Spill deletes the finished messages Seqs from the queue's stream, when the store is too full to record them as
	// finished. A deletion needs no space, frees some, and is as durable as the record would be.
	Spill
	// Salvage asks a candidate for leadership to recover the state and delete its finished messages, because there is
	// no space for its first record. The log may then trim records that a recovery needs, so the candidate must keep
	// the recovered state.
	Salvage
	// DeleteFinished deletes all finished messages from the queue's stream, because the journal is about to be emptied.
	// If the leader died before its next snapshot, they would otherwise run again.
	DeleteFinished
	// Pause waits before a retry. Err is the reason.
	Pause
	// Advance signals that [Log.Stored] or [Log.Released] may have increased, and that another record can be flushed.
	Advance
	// Warn reports damage to the journal that the log is repairing. Err describes the damage.
	Warn
	// Close ends the term, for the reason in Err. No effect follows.
	Close
)

// Effect is an action, such as a write or a read, that a [Log] asks its caller to carry out. If ID is not 0, the caller
// must pass a [Result] with that ID to [Log.Step].
type Effect struct {
	Kind Kind
	ID   uint64
	Seq  uint64
	Seqs []uint64
	Data []byte
	Err  error
}

// Result is the outcome of the [Effect] with the same ID. The log ignores a result that it is no longer waiting for.
type Result struct {
	ID   uint64
	Seq  uint64
	Data []byte
	Err  error
}

// Next removes and returns the oldest pending [Effect], which is an action that the caller must carry out. ok is false
// if there is none.
func (l *Log) Next() (e Effect, ok bool) {
	if len(l.effects) == 0 {
		return e, false
	}
	e = l.effects[0]
	l.effects = l.effects[:copy(l.effects, l.effects[1:])]
	return e, true
}

// emit queues an action for the log's caller to carry out. Unlike await, it does not make the log wait for the result.
func (l *Log) emit(e Effect) { l.effects = append(l.effects, e) }

// await queues an action for the log's caller to carry out. The log enters the given phase, and stays there until the
// action's result arrives.
func (l *Log) await(p phase, e Effect) {
	l.awaited++
	l.phase, e.ID = p, l.awaited
	l.emit(e)
}
