package journal

// Entry is a record with its sequence in the journal.
type Entry struct {
	Seq uint64
	*Record
}

// Replay returns the state after the records: the last complete state among them, and all that stands behind its first part.
// The records are in order, without gaps, and begin at the latest with the first part of the last complete state.
func Replay(entries []Entry) (*State, error) {
	state, after, err := lastState(entries)
	if err != nil {
		return nil, err
	}
	for i := range entries {
		e := &entries[i]
		if !e.Lead {
			state.Stream = e.Stream
		}
		if e.Seq <= after {
			continue
		}
		for j := range e.Ops {
			state.Apply(&e.Ops[j])
		}
		if e.Seen.Seq > 0 {
			state.Seen = e.Seen
		}
	}
	return state, nil
}

// lastState finds the last complete state, and up to which record it reaches.
func lastState(entries []Entry) (*State, uint64, error) {
	for last := len(entries) - 1; last >= 0; last-- {
		p := entries[last].Part
		if p == nil || p.Number != p.Of {
			continue
		}
		first := p.First
		if p.Of == 1 {
			first = entries[last].Seq
		}
		var data []byte
		have := 0
		for i := range entries[:last+1] {
			e := &entries[i]
			if e.Part != nil && (e.Part.First == first || e.Seq == first) && e.Part.Number == have+1 {
				data = append(data, e.Part.Data...)
				have++
			}
		}
		if have != p.Of {
			continue
		}
		state, err := DecodeState(data)
		return state, first, err
	}
	return NewState(), 0, nil
}
