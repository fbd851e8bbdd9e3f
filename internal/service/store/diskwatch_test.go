package store

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestADiskThatMovesAroundTheLevelIsLoggedOnceAnHour(t *testing.T) {
	var shortage diskShortage
	var logged []string
	for second := range 3 * 3600 {
		short := second >= 10 && second <= 5000 && second%10 == 0 || second == 6000
		switch warn, over := shortage.observe(short, time.Unix(int64(second), 0)); {
		case warn:
			logged = append(logged, fmt.Sprint("short at ", second))
		case over:
			logged = append(logged, fmt.Sprint("over at ", second))
		}
	}
	if want := []string{"short at 10", "short at 3610", "over at 5060", "short at 6000", "over at 6060"}; !slices.Equal(logged, want) {
		t.Errorf("the log has %q, want %q", logged, want)
	}
}
