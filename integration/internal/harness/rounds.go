package harness

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// WantRoundsWithin fails unless at least half of the rounds kept a promise: a busy machine may spoil some. It needs three rounds to tell.
// In virtual time, every round must keep it.
func WantRoundsWithin(t *testing.T, what string, promise time.Duration, rounds []time.Duration) {
	t.Helper()
	t.Logf("%s: %v", what, rounds)
	if err := CheckRounds(rounds, TimeLimit(promise)); err != nil {
		t.Errorf("%s: %v", what, err)
	} else if IsVirtual() && slices.Max(rounds) > promise {
		t.Errorf("%s: %v, want every round within %v", what, rounds, promise)
	}
}

func CheckRounds(rounds []time.Duration, limit time.Duration) error {
	if len(rounds) < 3 {
		return fmt.Errorf("%d rounds are too few to judge", len(rounds))
	}
	if Median(rounds) > limit {
		return fmt.Errorf("%v, half of them above %v", rounds, limit)
	}
	return nil
}
