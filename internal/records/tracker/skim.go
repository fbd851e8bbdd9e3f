package tracker

import (
	"context"

	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// minSkimmed is the fewest batches for which a consumer is created.
	minSkimmed = 8
	// maxSkimSpread is how many messages a skim may fetch for each batch that it needs. Starts have their own batches.
	maxSkimSpread = 4
)

// skim streams the batches that hold the given locations, which are in the order of a list. It returns the result of
// [scanner.passOver] for each position that this settles. The map is empty if the batches are few or far apart.
func (c scanner) skim(refs []ref) map[uint64]*Found {
	settled, byBatch := map[uint64]*Found{}, map[uint64][]ref{}
	if c.ID != "" || refs[0].source != fromHistory {
		return settled
	}
	for _, r := range refs {
		byBatch[history.BatchOf(r.Pos)] = append(byBatch[history.BatchOf(r.Pos)], r)
	}
	first, last := history.BatchOf(refs[len(refs)-1].Pos), history.BatchOf(refs[0].Pos)
	if len(byBatch) < minSkimmed || last-first >= uint64(maxSkimSpread*len(byBatch)) {
		return settled
	}
	ctx, cancel := context.WithTimeout(c.loop.Ctx, queryTimeout/4)
	defer cancel()
	c.Wire.Skim(ctx, c.history.Stream, first, last, func(batch *wire.Stored) {
		if len(byBatch[batch.Seq]) == 0 {
			return
		}
		lines := history.Split(batch.Data)
		for _, r := range byBatch[batch.Seq] {
			if e, err := lines.Entry(r.Pos); err == nil && e.Seq == r.Seq {
				if unsearched, ok := c.passOver(e); ok {
					settled[r.Pos] = unsearched
				}
			}
		}
	})
	return settled
}
