package groupcommit

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// Writes that go one by one can make the groups of other writers time out, whose writes then go one by one too.
func TestAFleetKeepsSharingSyncs(t *testing.T) {
	const writes = 2000
	type scene struct {
		measured   bool          // each writer has sent groups before
		stall      time.Duration // of the server, soon after the start
		trickle    int           // writes that each writer has sent before, one at a time
		duplicates int           // at the start of each writer's batch
	}
	for name, x := range map[string]scene{
		"undisturbed":       {measured: true},
		"new writers":       {},
		"after a trickle":   {trickle: 100},
		"a stall":           {measured: true, stall: 2500 * time.Millisecond},
		"behind duplicates": {measured: true, duplicates: 100},
	} {
		for _, writers := range longtest.Size([]int{8}, []int{2, 8, 12}) {
			t.Run(fmt.Sprint(name, " ", writers), func(t *testing.T) {
				s := newServer(1, 20*time.Millisecond)
				fleet := make([]*publisher, writers)
				for n := range fleet {
					p := publisherAt(s)
					p.made = func(i int) *nats.Msg { return message("a", fmt.Sprint(n, "-", i), 200) }
					if fleet[n] = p; x.measured {
						p.publish(0, 200, 1024)
					}
					p.publish(0, x.trickle, 1)
				}
				s.After(time.Second/2, func() { s.work(x.stall) })
				before, results := s.syncs, make([]*[]*outcome, writers)
				for n, p := range fleet {
					results[n] = p.start(200-x.duplicates, 200+writes, 1024)
				}
				s.run()
				for n, outcomes := range results {
					if s.checkOutcomes(t, (*outcomes)[x.duplicates:]); failed(*outcomes) > 0 {
						t.Errorf("%d writes of writer %d failed", failed(*outcomes), n)
					}
				}
				if syncs := s.syncs - before; syncs > writers*writes/10 {
					t.Errorf("%d writes took %d syncs", writers*writes, syncs)
				}
			})
		}
	}
}
