package metrics

import (
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/adhoc"
)

// adHocLabel stands for all ad hoc capsules. Apps choose their names, and must not be able to make series.
const adHocLabel = api.QueuesPrefix + "*"

// leaseRoles orders the roles in a lease, from none to the one that says most.
var leaseRoles = []string{"", api.LeaseIdle, api.LeaseStandby, api.LeaseHandingOver, api.LeaseHolder}

// foldAdHoc returns the file's capsules, and one for all ad hoc ones if there are any.
func foldAdHoc(all []api.CapsuleStatus) (folded []api.CapsuleStatus) {
	sum := api.CapsuleStatus{Name: adHocLabel}
	for _, c := range all {
		if !adhoc.Is(c.Name) {
			folded = append(folded, c)
			continue
		}
		sum.Concurrency += c.Concurrency
		sum.Credit += c.Credit
		sum.InFlight += c.InFlight
		sum.Pulls += c.Pulls
		sum.Limited, sum.Demand = sum.Limited || c.Limited, sum.Demand || c.Demand
		for _, q := range c.Queues {
			switch i := slices.IndexFunc(sum.Queues, func(have api.CapsuleQueue) bool { return have.Name == q.Name }); {
			case i < 0:
				sum.Queues = append(sum.Queues, q)
			case slices.Index(leaseRoles, q.Lease) > slices.Index(leaseRoles, sum.Queues[i].Lease):
				sum.Queues[i] = q
			}
		}
	}
	if len(sum.Queues) > 0 {
		folded = append(folded, sum)
	}
	return folded
}
