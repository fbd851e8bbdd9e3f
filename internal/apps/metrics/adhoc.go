package metrics

import (
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/adhoc"
)

// adHocLabel is the capsule label that all ad hoc capsules share. Apps choose the names of these capsules, and must not
// be able to create new series.
const adHocLabel = api.QueuesPrefix + "*"

// leaseRoles lists the states of a consumer lease from the least to the most significant. Merged capsules report the
// most significant state.
var leaseRoles = []string{"", api.LeaseIdle, api.LeaseStandby, api.LeaseHandingOver, api.LeaseHolder}

// foldAdHoc merges the statuses of all ad hoc capsules into one status, named adHocLabel. An ad hoc capsule is a list
// of queues that a worker named in its pull, and that is not in the configuration. The result has the configured
// capsules unchanged, followed by the merged status if there is one.
func foldAdHoc(all []api.CapsuleStatus) (folded []api.CapsuleStatus) {
	sum := api.CapsuleStatus{Name: adHocLabel}
	for _, c := range all {
		if !adhoc.IsName(c.Name) {
			folded = append(folded, c)
			continue
		}
		sum.Concurrency += c.Concurrency
		sum.Credit += c.Credit
		sum.InFlight += c.InFlight
		sum.Pulls += c.Pulls
		sum.Limited, sum.Demand = sum.Limited || c.Limited, sum.Demand || c.Demand
		sum.Failing = sum.Failing || c.Failing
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
