package status

import (
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// adviceFor makes its suggestion only if at least adviceJobs jobs are runnable and the oldest has waited adviceSeconds. A
// smaller backlog is only a burst.
const (
	adviceJobs    = 10
	adviceSeconds = 2
)

// adviceFor returns a text that suggests turning on fair_share, if the queue has it off and one tenant's backlog delays
// other tenants. Otherwise it returns "". The text is not reported as a warning, because warnings raise an alert, and
// the operator might want jobs to run in order of arrival.
func adviceFor(def config.Queue, q *api.QueueStatus) string {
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
