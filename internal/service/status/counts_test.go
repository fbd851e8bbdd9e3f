package status

import (
	"testing"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// While a definition spreads, the leader counts by other levels than an agent that is asked.
func TestCountsWhileLevelsChange(t *testing.T) {
	numbers := &queue.Numbers{Levels: []queue.LevelNumbers{{Waiting: 1}, {Waiting: 2, InFlight: 1}, {Waiting: 4}}}
	for levels, last := range map[int]uint64{1: 7, 2: 6, 3: 4, 5: 0} {
		s := statusOf(config.Queue{Levels: levels}, numbers, make([]uint64, levels))
		if len(s.LevelStats) != levels || s.LevelStats[levels-1].Waiting != last || s.Waiting != 7 || s.InFlight != 1 || s.Stored != 8 {
			t.Errorf("%d levels: %+v", levels, s)
		}
	}
}

func TestRetryingJobsAreAPartOfTheDelayedOnes(t *testing.T) {
	numbers := &queue.Numbers{Levels: []queue.LevelNumbers{{Later: 2}, {Later: 1}}}
	s := statusOf(config.Queue{Levels: 2}, numbers, []uint64{5, 0})
	high, low := s.LevelStats[0], s.LevelStats[1]
	if s.Delayed != 8 || high.Delayed != 7 || high.Retrying != 2 || low.Delayed != 1 || low.Retrying != 1 {
		t.Errorf("%+v", s)
	}
}
