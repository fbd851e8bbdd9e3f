package jobs

import (
	"testing"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestAFullSetOfDeadlinesKeepsTheEarliest(t *testing.T) {
	var d Deadlines[struct{}]
	for seq := uint64(1); seq <= maxDeadlines; seq++ {
		d.Add(seq, journal.Instant(seq), struct{}{})
	}
	const newcomer = maxDeadlines + 1
	expect.Equal(t, "a job that expires with the last one", d.Wants(newcomer, maxDeadlines), false)
	expect.Equal(t, "a job that expires before it", d.Wants(newcomer, maxDeadlines-1), true)
	d.Add(newcomer, 1, struct{}{})
	expect.Equal(t, "the last job that is kept", d.byDue.Last().Seq, maxDeadlines-1)
}
