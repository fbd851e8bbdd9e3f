package counts

import (
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// Advice makes its suggestion only if at least adviceJobs jobs are runnable and the oldest has waited adviceSeconds. A
// smaller backlog is only a burst.
const (
	adviceJobs    = 10
	adviceSeconds = 2
)

// Advice suggests fair_share when tenants wait behind each other in a queue without it, and otherwise returns "". The advice is not
// a warning, because warnings raise an alert and the order of arrival may be intended.
func Advice(def config.Queue, q *api.QueueStatus) string {
	if def.FairShare.Enabled || def.SingleActiveConsumer {
		return ""
	}
	turnsHelp := q.KeysTotal > 1 && q.Runnable > uint64(q.KeysTotal) // some tenant has several jobs
	if !turnsHelp || q.Runnable < adviceJobs || q.OldestRunnableSeconds < adviceSeconds {
		return ""
	}
	return fmt.Sprintf("%d jobs of %d tenants are waiting in order of arrival, so one tenant's backlog delays the others. Set fair_share: true",
		q.Runnable, q.KeysTotal)
}
