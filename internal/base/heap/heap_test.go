package heap

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestEveryOperationKeepsTheOrderAndTheIndexes(t *testing.T) {
	type item struct{ value, index int }
	order := Order[*item]{Less: func(a, b *item) bool { return a.value < b.value }, Moved: func(x *item, i int) { x.index = i }}
	random := rand.New(rand.NewPCG(1, 1))
	var h, all []*item
	for step := range 2000 {
		switch op, i := random.IntN(5), random.IntN(max(len(all), 1)); {
		case op < 2 || len(all) == 0:
			all = append(all, &item{value: random.IntN(100)})
			order.Push(&h, all[len(all)-1])
		case op == 2:
			if x := order.Remove(&h, all[i].index); x != all[i] || x.index != -1 {
				t.Fatalf("step %d: removed %+v, want %+v", step, x, all[i])
			}
			all = slices.Delete(all, i, i+1)
		case op == 3:
			all[i].value = random.IntN(100)
			order.Fix(h, all[i].index)
		default:
			for _, x := range all {
				x.value = random.IntN(100)
			}
			order.Init(h)
		}
		for _, x := range all {
			if len(h) != len(all) || h[x.index] != x || x.value < h[(x.index-1)/2].value {
				t.Fatalf("step %d: %+v is out of place", step, x)
			}
		}
	}
}
