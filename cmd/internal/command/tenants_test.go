package command

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestPlanTenantAndEraseCommands(t *testing.T) {
	agent := clienttest.New(t)
	agent.Plans = []string{"free", "premium"}
	s := newShell(t, agent)
	for _, key := range []string{"a/b", "a/b", "other"} {
		agent.Put(0, key, "m")
	}
	s.mustRun(0, "pull", "default")
	s.mustRun(exitFailure, "plan", "default", "a/b", "gold")
	s.mustRun(exitUsage, "plan", "default", "a/b", "free", "--unset")
	s.mustRun(exitUsage, "erase", "default", "a/b")
	for _, c := range [][2]string{
		{"plan default a/b", "tenant a/b of queue default has no plan\n"},
		{"plan default a/b free", "has plan free, set by an operator, through agent test-1"},
		{"plan default a/b --unset", "has no plan"},
		{"plan default a/b premium", "has plan premium"},
		{"tenant default a/b", "premium, set by an operator\n"},
		{"tenant default a/b", "1 waiting, 1 running"},
		{"erase default a/b --yes", "is erased: 1 waiting, 1 running, 0 dead\n"},
		{"erase default a/b --yes", "is erased: 0 waiting, 0 running, 0 dead\n"},
		{"plan default a/b", "has no plan"},
		{"tenant default other", "1 waiting, 0 running"},
	} {
		if out := s.mustRun(0, strings.Fields(c[0])...); !strings.Contains(out, c[1]) {
			t.Errorf("%s: %q, want %q in it", c[0], out, c[1])
		}
	}
	if out := s.mustRun(0, "jobs", "default"); strings.Contains(out, "a/b") || !strings.Contains(out, "other") {
		t.Errorf("the jobs after the erasure:\n%s", out)
	}
}

func TestPlanInAllQueues(t *testing.T) {
	agent := clienttest.New(t)
	agent.Plans, agent.Queues = []string{"free", "premium"}, []string{"mail"}
	s := newShell(t, agent)
	s.mustRun(exitFailure, "plan", "--all-queues", "a/b", "gold")
	for _, args := range []string{"", "a/b", "--unset", "a/b free --unset", "default a/b free"} {
		s.mustRun(exitUsage, strings.Fields("plan --all-queues "+args)...)
	}
	for _, c := range [][2]string{
		{"plan --all-queues a/b premium", "tenant a/b has plan premium in these queues: default, mail\n"},
		{"plan mail a/b", "has plan premium"},
		{"plan default a/b --unset", "has no plan"},
		{"plan --all-queues a/b --unset", "tenant a/b no longer has an assigned plan in these queues: mail\n"},
		{"plan mail a/b", "has no plan"},
		{"plan --all-queues a/b --unset", "tenant a/b has no assigned plan in any queue\n"},
		{"plan --all-queues a/b --unset -o json", `"queues": []`},
	} {
		if out := s.mustRun(0, strings.Fields(c[0])...); !strings.Contains(out, c[1]) {
			t.Errorf("%s: %q, want %q in it", c[0], out, c[1])
		}
	}
	var out strings.Builder
	printPlanInAllQueues(&out, &api.KeyPlans{Key: "acme", Plan: "free", Queues: []string{"a"}, RemovedFrom: []string{"b", "c"}})
	if want := "removed from the queues without that plan: b, c\n"; !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %q, want the ending %q", &out, want)
	}
}

func TestResumeSaysWhatBecameOfASnooze(t *testing.T) {
	for want, answer := range map[string]api.Paused{
		"queue q is not paused, and its snooze has ended\n": {Queue: "q", Unsnoozed: true},
		"queue q is not paused\nnote: no leader\n":          {Queue: "q", Note: "no leader"},
	} {
		var out strings.Builder
		if printPaused(&out, &answer); out.String() != want {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	}
}

func TestATenantsRateNamesItsBurst(t *testing.T) {
	var out strings.Builder
	printTenant(&out, &api.Tenant{Budgets: []api.Budget{
		{Name: api.HeldByRate, Limit: 100, Per: "minute", Most: 1},
		{Name: api.HeldByCostRate, Limit: 50, Per: "hour", Most: 50, Left: 7},
	}})
	for _, want := range []string{"100 per minute: 0 left of a burst of 1\n", "50 per hour: 7 of 50 left\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}

func TestATenantShowsWhatItStores(t *testing.T) {
	var out strings.Builder
	printTenant(&out, &api.Tenant{Storage: []api.Holding{
		{Store: api.StoreJobs, Held: api.Amount{Count: 5, Bytes: 2048}, Used: api.Amount{Count: 7, Bytes: 3072}, Limit: api.Amount{Count: 90, Bytes: 4096}, AtShare: true},
		{Store: api.StoreRetrying, Held: api.Amount{Count: 1}, Used: api.Amount{Count: 2}, Limit: api.Amount{Count: 9}},
		{Store: api.StoreDead},
	}})
	const want = `storage     jobs: holds 5 (about 2.0 KiB), at its share; all tenants hold 7 of 90 and 3.0 KiB of 4.0 KiB
storage     retrying: holds 1; all tenants hold 2 of 9
storage     dead_letters: holds 0; the store has no limit
`
	if !strings.HasSuffix(out.String(), want) {
		t.Errorf("got\n%swant it to end with\n%s", &out, want)
	}
}
