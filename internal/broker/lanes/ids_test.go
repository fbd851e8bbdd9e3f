package lanes

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// Publishes arrive and end in a random order. Each must be blocked exactly while an earlier one that it conflicts with has not ended.
func TestWhichPublishesOfAnIDRunSideBySide(t *testing.T) {
	type running struct {
		Publish
		ticket *Ticket
	}
	blocked := func(r running) bool {
		select {
		case <-r.ticket.idFree:
			return false
		default:
			return r.ticket.idFree != nil
		}
	}
	for seed := range uint64(50) {
		random, p := rand.New(rand.NewPCG(seed, 0)), New(nil, nil, "")
		var all []running
		for step := 0; step < 200 || len(all) > 0; step++ {
			if step < 200 && (len(all) == 0 || random.IntN(3) == 0) {
				exclusive := random.IntN(3) == 0
				pub := Publish{ID: fmt.Sprint(random.IntN(2)), Exclusive: exclusive, NeedsQuery: exclusive}
				ticket, straight := p.Arrive(pub)
				r := running{pub, ticket}
				if straight != (!exclusive && !blocked(r)) {
					t.Fatalf("seed %d, step %d: straight is %v for %+v", seed, step, straight, pub)
				}
				all = append(all, r)
			} else if i := random.IntN(len(all)); !blocked(all[i]) {
				all[i].ticket.End()
				all = slices.Delete(all, i, i+1)
			}
			for i, r := range all {
				conflicts := func(earlier running) bool { return earlier.ID == r.ID && (earlier.Exclusive || r.Exclusive) }
				if want := slices.ContainsFunc(all[:i], conflicts); blocked(r) != want {
					t.Fatalf("seed %d, step %d: publish %d of %+v is blocked: %v, want %v", seed, step, i, all, blocked(r), want)
				}
			}
		}
		if len(p.lastOfID) > 0 {
			t.Errorf("seed %d: %d ids are left", seed, len(p.lastOfID))
		}
	}
}
