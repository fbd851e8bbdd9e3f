package delays

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/fairlead/fairlead/internal/base/names"
)

// However many messages are listed, in whatever order, the backlog holds a bounded number: the earliest of each tenant, without a gap.
func TestTheBacklogIsBounded(t *testing.T) {
	const messages, tenants = 200_000, 100
	b := backlogOf(fairQueue(), "p2.q1")
	add := b.beginListing()
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(messages) {
		add(names.Delayed{Class: "p0", Token: fmt.Sprint("t", i%tenants), Handle: fmt.Sprintf("%06d", i/tenants)})
	}
	held := 0
	for _, l := range b.lanes {
		held += len(l.handles)
		for i, handle := range append(l.handles, l.firstOmitted) {
			if l.level == 0 && handle != fmt.Sprintf("%06d", i) {
				t.Fatalf("%s has %q in place %d", l.token, handle, i)
			}
		}
		if len(l.handles) == 0 {
			t.Errorf("%s holds nothing", l.token)
		}
	}
	if held < handleBudget/2 || held > 2*handleBudget || b.size != messages+1 {
		t.Errorf("it holds %d of %d", held, b.size)
	}
}
