package lanes

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Every line of a batch is a duplicate of a purged job, and needs a second write. The answers to the first writes come
// in order, but at any time: even before the publish has released its turn.
func TestSecondWritesKeepTheirOrder(t *testing.T) {
	type line struct {
		ticket  *Ticket
		writes  int
		hasTurn bool // the line has sent a write, and has not called Release yet
	}
	const size = 8
	for seed := range uint64(200) {
		random, p := rand.New(rand.NewPCG(seed, 0)), New(nil, nil, "")
		var lines []*line
		var stored []int
		for step, answered := 0, 0; len(stored) < size; step++ {
			if step == 10000 {
				t.Fatalf("seed %d: the lane is stuck after storing %v", seed, stored)
			}
			switch i := random.IntN(len(lines) + 2); {
			case i == len(lines) && len(lines) < size:
				ticket, fastPath := p.Arrive(Publish{Lane: "acme", Ordered: true})
				lines = append(lines, &line{ticket: ticket})
				if fastPath {
					lines[i].writes++
				}
			case i >= len(lines):
				if answered < len(lines) && lines[answered].writes > 0 {
					lines[answered].ticket.Hold()
					answered++
				}
			case lines[i].hasTurn:
				lines[i].ticket.Release()
				lines[i].hasTurn = false
			case lines[i].ticket.currentTurn() != nil: // the line waits for its turn
			case lines[i].writes == 0:
				lines[i].writes, lines[i].hasTurn = 1, true
			case lines[i].writes == 1 && i < answered:
				lines[i].writes, lines[i].hasTurn = 2, true
				stored = append(stored, i)
			}
		}
		if !slices.IsSorted(stored) {
			t.Fatalf("seed %d: the lines were stored as %v", seed, stored)
		}
	}
}
