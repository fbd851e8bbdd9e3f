package fairshare

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestTheHeapOrdersByValueThenTieThenKey(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var h accountHeap
	for step := range 2000 {
		value, tie := random.Int64N(3), random.Uint64N(3)
		switch i := random.IntN(40); {
		case i >= len(h):
			h.push(heapItem{value, tie, &account{key: fmt.Sprint(step)}, new(int)})
		case step%2 == 0:
			h.remove(i)
		default:
			index := h[i].index
			if h.fix(i, value, tie); h[*index].value != value || h[*index].tie != tie {
				t.Fatalf("step %d: the item has not got its new sort keys", step)
			}
		}
		for i, item := range h {
			parent := h[(i-1)/2]
			order := cmp.Or(cmp.Compare(parent.value, item.value), cmp.Compare(parent.tie, item.tie), cmp.Compare(parent.account.key, item.account.key))
			if order > 0 || *item.index != i {
				t.Fatalf("step %d: item %d is out of place", step, i)
			}
		}
	}
}
