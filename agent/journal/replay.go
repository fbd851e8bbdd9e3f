package journal

// Entry is a record with its sequence in the journal.
type Entry struct {
	Seq uint64
	*Record
}

// Replay returns the state after the records: the last complete state among them, and all that stands behind its first part.
// The records are in order, without gaps, and begin at the latest with the first part of the last complete state.
func Replay(entries []Entry) (*State, error) {
	r := NewReplayer()
	for _, e := range entries {
		if err := r.Add(e); err != nil {
			return nil, err
		}
	}
	return r.State(), nil
}

// Replayer adds up records one at a time. It keeps only those that lie between the parts of a snapshot.
type Replayer struct {
	state    *State
	snapshot bool // the state rests on one

	first      uint64    // the record that began the snapshot being read; 0: none
	parts      [][]byte  // of that snapshot
	sinceFirst []*Record // the records since its first
}

// NewReplayer begins with the state of an empty journal.
func NewReplayer() *Replayer { return &Replayer{state: NewState()} }

// State returns the state after the records so far.
func (r *Replayer) State() *State { return r.state }

// HasSnapshot reports whether a complete snapshot was among them.
func (r *Replayer) HasSnapshot() bool { return r.snapshot }

// Add takes the next record.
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
	state.Stream = r.state.Stream
	for _, record := range r.sinceFirst {
		state.applyRecord(record)
	}
	*r = Replayer{state: state, snapshot: true}
	return nil
}

// applyRecord applies a record, without its part of a snapshot.
func (s *State) applyRecord(r *Record) {
	for i := range r.Ops {
		s.Apply(&r.Ops[i])
	}
	if r.Seen.Seq > 0 {
		s.Seen = r.Seen
	}
	if !r.Lead {
		s.Stream = r.Stream
	}
}
