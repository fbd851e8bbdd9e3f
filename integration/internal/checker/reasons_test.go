package checker

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

func TestTheRuleForReasons(t *testing.T) {
	rate, lock := []api.HeldBack{{Because: api.HeldByRate}}, []api.HeldBack{{Because: api.HeldByLock}}
	for _, c := range []struct {
		job           *api.HeldBack
		tenant, queue []api.HeldBack
		runnable      uint64
		want          string
	}{
		{&rate[0], rate, rate, 0, ""},
		{nil, rate, rate, 0, "names no reason"},
		{&rate[0], lock, lock, 0, "its tenant says"},
		{&api.HeldBack{Because: api.HeldByLock, Also: api.HeldByRate}, rate, rate, 0, ""},
		{&api.HeldBack{Because: "paused", Kind: "mail"}, lock, lock, 0, "its tenant says"},
		{&rate[0], rate, lock, 0, "the queue says"},
		{&rate[0], rate, rate, 2, "2 jobs are runnable"},
	} {
		status := api.QueueStatus{HeldBack: c.queue, Runnable: c.runnable}
		got := describeUnexplained(api.Job{State: api.JobWaiting, HeldBack: c.job}, c.tenant, status)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
