package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// Each character is a dead letter of the tenant with that name. Those in lower case are dropped.
func TestDroppingManyDeadLettersTakesFewRequestsAndNoOtherLetter(t *testing.T) {
	for letters, wantRequests := range map[string]int64{
		"abcabcabcA":  1,
		"CabababCabB": 2, // one purge for each tenant
		"aaaaAaaaa":   5,
		"Aaaaaa":      5,
		"aaa":         3,
	} {
		t.Run(letters, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newDeadRig(t, nil)
				var kept []uint64
				for _, name := range letters {
					if seq := r.publishDead(0, strings.ToLower(string(name)), "x"); name < 'a' {
						kept = append(kept, seq)
					}
				}
				page, err := r.Dead.Page(testContext(t), r.q.Name, deadletters.Filter{}, 0, 100)
				if err != nil {
					t.Fatal(err)
				}
				page = slices.DeleteFunc(page, func(d *deadletters.Letter) bool { return slices.Contains(kept, d.Seq) })
				var requests atomic.Int64
				for _, wantRemoved := range []int{len(page), 0} { // a repeat finds nothing
					removed, err := r.Dead.DropAll(testContext(t), r.q.Name, page, func(context.Context) { requests.Add(1) })
					expect.Equal(t, "removed", fmt.Sprint(removed, err), fmt.Sprint(wantRemoved, nil))
					if wantRemoved > 0 {
						expect.Equal(t, "requests that delete", requests.Load(), wantRequests)
					}
				}
				list, _ := r.firstDead(100)
				var left []uint64
				for _, d := range list {
					left = append(left, d.Seq)
				}
				expect.Equal(t, "what is left", fmt.Sprint(left), fmt.Sprint(kept))
			})
		})
	}
}
