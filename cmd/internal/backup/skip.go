package backup

import "fmt"

// MaxSkip is the largest number of sequences that [Skip] can skip. It is half of the range that a queue's journal
// can cover between its oldest unfinished job and its newest job.
const MaxSkip uint64 = 1 << 33

// Skip copies the backup in source to the new folder target, and raises its last sequence by n. n must be from 1 to
// [MaxSkip]. Skip returns the sequence that the restored stream will give to its next message.
func Skip(source, target string, n uint64) (next uint64, err error) {
	if n == 0 || n > MaxSkip {
		return 0, fmt.Errorf("the amount to skip cannot be %d: choose a number from 1 to %d", n, MaxSkip)
	}
	f, err := openFolder(source)
	if err != nil {
		return 0, err
	}
	state := f.state
	state.LastSeq += n
	if state.Msgs == 0 { // an empty stream's first sequence follows its last
		state.FirstSeq = state.LastSeq + 1
	}
	return state.LastSeq + 1, f.write(target, state, f.forEach)
}
