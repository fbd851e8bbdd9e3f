package storage

import "github.com/fairlead/fairlead/agent/api"

// FreeForFirstSteps returns the bytes of a stream of steps that jobs without steps may still use. The last sixteenth is
// for the jobs that have steps. Otherwise many small tenants could fill the stream, and none of their jobs could end.
func (s Store) FreeForFirstSteps() int64 { return s.Free().Bytes - max(s.Limit.Bytes, 0)/16 }

// DeadSteps describes the steps that only a dead letter keeps.
type DeadSteps struct {
	Key   string
	Bytes int64
}

// Surplus chooses the dead letters that a ring drops, so that their steps hold no job back. dead must list the oldest
// first, and held has the bytes of all steps of each tenant. The result says for each element of dead whether it goes.
//
// A tenant loses its oldest until it holds less than half of what is free, which is well below its share. The same then
// applies to all dead letters together, where the tenants with at least the average lose first. In both cases a small
// amount stays.
func (s Store) Surplus(dead []DeadSteps, held map[string]int64) []bool {
	var total int64
	deadOf, dropped, surplus := map[string]int64{}, map[string]int64{}, make([]bool, len(dead))
	for _, d := range dead {
		total += d.Bytes
		deadOf[d.Key] += d.Bytes
	}
	isTooMuch := func(all, ofDead int64) bool { return 2*all >= s.Free().Bytes && !s.IsSmall(api.Amount{Bytes: ofDead}) }
	drop := func(i int) {
		surplus[i] = true
		dropped[dead[i].Key] += dead[i].Bytes
		total -= dead[i].Bytes
		s.Used.Bytes -= dead[i].Bytes
	}
	for i, d := range dead {
		if isTooMuch(held[d.Key]-dropped[d.Key], deadOf[d.Key]-dropped[d.Key]) {
			drop(i)
		}
	}
	for _, least := range []int64{total / int64(max(len(deadOf), 1)), 0} {
		for i, d := range dead {
			if !surplus[i] && deadOf[d.Key]-dropped[d.Key] >= least && isTooMuch(total, total) {
				drop(i)
			}
		}
	}
	return surplus
}
