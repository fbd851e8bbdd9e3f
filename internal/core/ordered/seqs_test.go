package ordered

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSeqsAgreeWithAMap(t *testing.T) {
	for _, spread := range []uint64{3, 200, 40_000} {
		var set Seqs
		model, random := map[uint64]bool{}, rand.New(rand.NewPCG(1, spread))
		for step := range 20_000 {
			seq := 1 + random.Uint64N(spread)
			if set.Has(seq) != model[seq] {
				t.Fatalf("spread %d, step %d: Has(%d) is %v", spread, step, seq, !model[seq])
			}
			if model[seq] {
				set.Remove(seq)
				delete(model, seq)
			} else {
				set.Add(seq)
				model[seq] = true
			}
			if step%1000 != 0 {
				continue
			}
			if got, want := slices.Collect(set.All()), slices.Sorted(maps.Keys(model)); !slices.Equal(got, want) || set.Len() != len(want) {
				t.Fatalf("spread %d, step %d: %d sequences %v, want %v", spread, step, set.Len(), got, want)
			}
		}
	}
}

func TestARunOfSeqsSharesEntries(t *testing.T) {
	var set Seqs
	for seq := range uint64(100 * blockSize) {
		set.Add(blockSize + seq)
	}
	if set.words.Len() != 100 {
		t.Errorf("%d entries, want 100", set.words.Len())
	}
}
