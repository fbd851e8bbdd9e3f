package journal

// Entry is a record with its sequence in the journal.
type Entry struct {
	Seq uint64
	*Record
}

// Replay rebuilds the state from journal entries. It loads the last complete snapshot among them, and applies all
// records after that snapshot's first part. The entries must be in order and without gaps, and must begin no later than
// that first part.
func Replay(entries []Entry) (*State, error) {
	r := NewReplayer()
	for _, e := range entries {
		if err := r.Add(e); err != nil {
			return nil, err
		}
	}
	return r.State(), nil
}

// Replayer rebuilds a [State] from journal records, one record at a time. It holds records in memory only while it is
// collecting the parts of a snapshot, because it must reapply those records once the snapshot is complete.
type Replayer struct {
	state    *State
	snapshot bool // state is based on a complete snapshot

	first      uint64    // the sequence of the first part of the snapshot being read; 0 if none
	parts      [][]byte  // the parts of that snapshot so far
	sinceFirst []*Record // the records after that snapshot's first part
}

// NewReplayer returns a Replayer that starts from the state of an empty journal.
func NewReplayer() *Replayer { return &Replayer{state: NewState()} }

// State returns the state that results from the records added so far.
func (r *Replayer) State() *State { return r.state }

// HasSnapshot reports whether the records added so far included a complete snapshot.
func (r *Replayer) HasSnapshot() bool { return r.snapshot }

// Add applies the next journal record. If the record completes a snapshot, Add replaces the state with that snapshot,
// and reapplies the records that were written after its first part. It returns an error if the snapshot cannot be
// decoded.
func (r *Replayer) Add(e Entry) error {
	r.state.applyRecord(e.Record)
	p := e.Part
	switch {
	case p != nil && p.Number == 1:
		r.first, r.parts, r.sinceFirst = e.Seq, nil, nil
	case r.first == 0:
		return nil
	default:
		r.sinceFirst = append(r.sinceFirst, e.Record)
		if p == nil || p.First != r.first || p.Number != len(r.parts)+1 {
			return nil
		}
	}
	r.parts = append(r.parts, p.Data)
	if p.Number != p.Of {
		return nil
	}
	state, err := decodeState(r.parts)
	if err != nil {
		return err
	}
	state.Stream, state.Sharing = r.state.Stream, r.state.Sharing
	for _, record := range r.sinceFirst {
		state.applyRecord(record)
	}
	*r = Replayer{state: state, snapshot: true}
	return nil
}

// applyRecord applies the record's operations to the state, and copies the record's Seen, Stream and Sharing fields
// into the state. It ignores any part of a snapshot that the record carries.
func (s *State) applyRecord(r *Record) {
	for i := range r.Ops {
		s.Apply(&r.Ops[i])
	}
	if r.Seen.Seq > 0 {
		s.Seen = r.Seen
	}
	if !r.Lead {
		s.Stream, s.Sharing = r.Stream, r.Sharing
	}
}
