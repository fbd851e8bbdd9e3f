package journal

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestFinishersAgreeWithAList(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var f finishers
	var all []finisher
	next := uint64(1)
	for round := range 60 {
		for range []int{1, 100, 3000, 2 * maxFinishers}[r.IntN(4)] {
			one := finisher{Delivery{Take: r.Uint64()}, next, r.IntN(9) == 0}
			f.add(one)
			all, next = append(all, one), next+1
		}
		all = all[max(len(all)-maxFinishers, 0):]
		if r.IntN(5) == 0 {
			dropped := r.IntN(len(all))
			all, next = all[:len(all)-dropped], next-uint64(dropped)
			f.cut(next)
		}
		for _, seq := range []uint64{all[0].seq - 1, all[0].seq, all[r.IntN(len(all))].seq, next - 1, next} {
			var want finisher
			if seq >= all[0].seq && seq < next {
				want = all[seq-all[0].seq]
			}
			if got, ok := f.find(seq); got != want || ok != (want.seq > 0) {
				t.Fatalf("round %d: %d was finished by %+v, want %+v", round, seq, got, want)
			}
		}
		if !slices.Equal(f.latest(50), all[max(len(all)-50, 0):]) || len(f.index) > 2*maxFinishers {
			t.Fatalf("round %d: the latest are wrong, or the index has grown to %d", round, len(f.index))
		}
	}
}
