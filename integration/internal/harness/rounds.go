package harness

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// WantRoundsWithin fails the test unless the median of the measured rounds is within TimeLimit(promise), because a busy
// machine may delay some of them. It needs at least three rounds. In virtual time, every round must be within promise.
func WantRoundsWithin(t *testing.T, what string, promise time.Duration, rounds []time.Duration) {
	t.Helper()
	t.Logf("%s: %v", what, rounds)
	if err := CheckRounds(rounds, TimeLimit(promise)); err != nil {
		t.Errorf("%s: %v", what, err)
	} else if IsVirtual() && slices.Max(rounds) > promise {
		t.Errorf("%s: %v, want every round within %v", what, rounds, promise)
	}
}

// CheckRounds returns an error if there are fewer than three rounds, or if their median exceeds limit.
func CheckRounds(rounds []time.Duration, limit time.Duration) error {
	if len(rounds) < 3 {
		return fmt.Errorf("%d rounds are too few to judge", len(rounds))
	}
	if Median(rounds) > limit {
		return fmt.Errorf("%v, half of them above %v", rounds, limit)
	}
	return nil
}
