package leases

import (
	"slices"
	"testing"
	"time"
)

func TestTheSuccessorHasTheHighestPriorityAndThenTheLowestID(t *testing.T) {
	for _, own := range []int{-5, 0} {
		peers := []Peer{{ID: "a", Priority: own}, {ID: "b", Priority: own + 1}, {ID: "c", Priority: own + 2}, {ID: "d", Priority: own + 2}}
		for first := range peers {
			m := &Machine{priority: own, peers: slices.Concat(peers[first:], peers[:first])}
			if got := m.pickSuccessor(time.Unix(1e9, 0)); got != "c" {
				t.Errorf("of %+v, the successor is %q", m.peers, got)
			}
		}
	}
}
