package queue

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

func TestPeaksLastOneToTwoPeriods(t *testing.T) {
	for now, want := range map[journal.Instant]float64{peakPeriod - 1: 3, 2*peakPeriod - 1: 3, 2 * peakPeriod: 0} {
		var p peaks
		p.note(1, 3*time.Second, 6*time.Second)
		p.note(2, time.Second, time.Second)
		if wait, age := p.read(now); wait != want || age != 2*want {
			t.Errorf("at %v: wait %v and age %v, want %v and %v", time.Duration(now), wait, age, want, 2*want)
		}
	}
}
