package locks

import (
	"fmt"
	"testing"
)

// A tenant at its limit closes and opens with each of its other jobs.
func TestOpeningAndClosingAGroupTouchesFewLines(t *testing.T) {
	const locks = 5000
	for _, held := range []bool{true, false} {
		table, limited, rival := New(1, 0, nil), new(Group), new(Group)
		for i := range uint64(locks) {
			name := fmt.Sprint(i)
			table.Hold(1+i, name)
			table.Block(Job{Seq: 1 + locks + i, Lock: name, Limit: 1, Key: "limited", Group: limited})
			table.Block(Job{Seq: 1 + 2*locks + i, Lock: name, Limit: 1, Key: "rival", Group: rival})
		}
		table.SetState(limited, Limited)
		table.SetState(rival, Limited)
		for i := uint64(0); i < locks && !held; i++ {
			table.Release(1+i, fmt.Sprint(i), 0)
		}
		for _, state := range []State{Open, Limited, Open} {
			before := map[*waitList]waitList{}
			for _, l := range table.waitLists {
				before[l] = *l
			}
			table.SetState(limited, state)
			touched := 0
			for l, was := range before {
				if l.heapIndex != was.heapIndex || l.offer != was.offer || l.element != was.element {
					touched++
				}
			}
			if touched > maxReadmittedOffers || !held && touched == 0 {
				t.Errorf("held %t, state %d: %d lines have changed", held, state, touched)
			}
		}
	}
}
