package servicetest_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/jobindex"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/testkit/servicetest"
)

// collidingIDs returns two ids with the same hash. That takes about 80,000 tries.
func collidingIDs() (first, second string) {
	seen := map[jobindex.ID]string{}
	for i := 0; first == ""; i++ {
		second = strconv.Itoa(i)
		hash := jobindex.IDOf(second)
		first, seen[hash] = seen[hash], second
	}
	return first, second
}

func TestAWaitIgnoresAJobWhoseIDHasTheSameHash(t *testing.T) {
	wanted, other := collidingIDs()
	for _, yaml := range []string{"queues: [{name: q, fair_share: true}]", "queues: [{name: q, fair_share: true, history: 1h}]"} {
		for _, otherRuns := range []bool{true, false} {
			servicetest.Run(t, yaml, func(t *testing.T, f *servicetest.Fixture) {
				own := f.Start(broker.Publication{Key: "acme", ID: wanted})
				f.Publish(broker.Publication{Key: "globex", ID: other})
				found := make(chan *api.JobList, 1)
				go func() {
					list, _ := f.Client.Jobs.Jobs(t.Context(), *f.Queue, api.JobQuery{ID: wanted, Wait: time.Minute})
					found <- list
				}()
				time.Sleep(time.Second)
				if otherRuns {
					f.Settle(f.Take("q")[0], api.Ack)
				} else { // the leader need not read the job's id
					_, err := f.AskLeader(t.Context(), "q", leader.Do{Purge: &leader.Purge{Key: new("globex"), Cancel: true}})
					servicetest.Must(t, err)
				}
				time.Sleep(time.Second)
				f.Settle(own, api.Ack)
				if list := <-found; list == nil || len(list.Jobs) != 1 || list.Jobs[0].Seq != own.Message.Seq {
					t.Errorf("the wait for %s found %+v", wanted, list)
				}
			})
		}
	}
}
