package status

import (
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

func TestFairShareIsAdvisedOnlyWhereItHelps(t *testing.T) {
	for name, c := range map[string]struct {
		def      config.Queue
		runnable uint64
		tenants  int
		seconds  float64
		want     bool
	}{
		"a backlog of two tenants": {config.Queue{}, 10, 2, 2, true},
		"already fair":             {config.Queue{FairShare: config.FairShare{Enabled: true}}, 10, 2, 2, false},
		"order is the point":       {config.Queue{SingleActiveConsumer: true}, 10, 2, 2, false},
		"one tenant":               {config.Queue{}, 10, 1, 2, false},
		"a job for each tenant":    {config.Queue{}, 10, 10, 2, false},
		"few jobs":                 {config.Queue{}, 9, 2, 2, false},
		"a burst":                  {config.Queue{}, 10, 2, 1.9, false},
	} {
		got := adviceFor(c.def, &api.QueueStatus{Runnable: c.runnable, KeysTotal: c.tenants, OldestRunnableSeconds: c.seconds})
		if (got != "") != c.want {
			t.Errorf("%s: the advice is %q", name, got)
		}
	}
}
