package backup

import "fmt"

// MostSkipped bounds a skip. A queue's journal can span twice as many sequences, from its oldest unfinished job to its newest one.
const MostSkipped uint64 = 1 << 33

// Skip copies a backup into the new folder target, with a last sequence that is higher by n, from 1 to [MostSkipped]. It returns the
// sequence that the restored stream gives first.
func Skip(source, target string, n uint64) (next uint64, err error) {
	if n == 0 || n > MostSkipped {
		return 0, fmt.Errorf("the amount to skip cannot be %d: choose a number from 1 to %d", n, MostSkipped)
	}
	f, err := openFolder(source)
	if err != nil {
		return 0, err
	}
	state := f.state
	state.LastSeq += n
	if state.Msgs == 0 { // an empty stream begins behind its end
		state.FirstSeq = state.LastSeq + 1
	}
	return state.LastSeq + 1, f.write(target, state, f.forEach)
}
