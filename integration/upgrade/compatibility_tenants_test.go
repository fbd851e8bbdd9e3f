//go:build long

package upgrade

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// tenantsFile is for the releases that know assigned plans and erasures.
const tenantsFile = `
queues:
  - {name: jobs, fair_share: true, history: 1h, dedup_window: 1h, plans: {default: {in_flight: 2}, free: {in_flight: 1}}}
`

var tenantRecords = storeCase{
	name: "tenants", writers: releasesSince(harness.WithErasures),
	leave: func(s *stage) {
		a := s.start(tenantsFile)
		leaveTenants(a, "acme")
		a.Stop()
	},
	find: func(s *stage) {
		a := s.start(tenantsFile)
		awaitLeader(a, "jobs", s.id)
		findTenants(a, "acme")
	},
}

func TestPlansErasuresAndStandInsSurviveAChangeOfRelease(t *testing.T) {
	tenantRecords.changeRelease(t)
}

func TestARollingUpgradeAndRollbackKeepPlansErasuresAndStandIns(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server, released := harness.StartNATS(t), harness.ReleasedAgent(t, harness.PreviousRelease)
	a := harness.StartAgent(t, harness.Settings{ID: "first", NATS: server.URL, YAML: tenantsFile, Binary: released})
	for step, binary := range []string{harness.Fairlead, released} {
		name := fmt.Sprint("step", step)
		leaveTenants(a, name)
		next := harness.StartAgent(t, harness.Settings{ID: name, NATS: server.URL, YAML: tenantsFile, Binary: binary})
		next.App("jobs").WantEmpty()
		leaveTenants(next, name+"-member")
		a.Stop()
		a = next
		awaitLeader(a, "jobs", name)
		findTenants(a, name)
		findTenants(a, name+"-member")
	}
}

// leaveTenants assigns a plan to one tenant, erases another, and delays jobs of a third, whose ids are held by stand-ins.
func leaveTenants(a *harness.Agent, name string) {
	harness.AdminQueueCall[api.KeyPlan](a, 200, http.MethodPut, "/keys/"+name+"-planned/plan", `{"plan":"free"}`)

	a.Publish("jobs", "done", api.HeaderKey, name+"-erased", api.HeaderID, "sync")
	harness.Equal(a.T, "the job before the erasure", fmt.Sprint(harness.Payloads(a.App("jobs").Take(1, 1))), "[done]")
	harness.AdminQueueCall[api.Erased](a, 200, http.MethodPost, "/keys/"+name+"-erased/erase", "")

	for _, id := range []string{"reminder", "order"} {
		a.Publish("jobs", "later", api.HeaderKey, name, api.HeaderID, id, api.HeaderDelay, "1h", api.HeaderDedup, string(api.DedupWindow))
	}
}

// findTenants expects what leaveTenants has left under a name. It leaves no job that is ready.
func findTenants(a *harness.Agent, name string) {
	t, app := a.T, a.App("jobs")
	duplicate := func(key, id string, headers ...string) bool {
		return a.Publish("jobs", id, append(headers, api.HeaderKey, key, api.HeaderID, id)...).Duplicate
	}
	harness.Equal(t, name+": the assigned plan", harness.AdminQueueCall[api.Tenant](a, 200, http.MethodGet, "/keys/"+name+"-planned", "").Plan, "free")

	harness.Equal(t, name+": jobs of the erased tenant", len(harness.AdminQueueCall[api.JobList](a, 200, http.MethodGet, "/jobs?key="+name+"-erased", "").Jobs), 0)
	harness.Equal(t, name+": its id is a duplicate", duplicate(name+"-erased", "sync"), false)
	harness.Equal(t, name+": its new job", fmt.Sprint(harness.Payloads(app.Take(1, 1))), "[sync]")

	harness.Equal(t, name+": a second delayed job is a duplicate", duplicate(name, "reminder", api.HeaderDelay, "1h"), true)
	harness.Equal(t, name+": a job without a delay is one under window", duplicate(name, "reminder", api.HeaderDedup, string(api.DedupWindow)), true)
	harness.Equal(t, name+": it is one without the header", duplicate(name, "order"), false)
	harness.Equal(t, name+": that job", fmt.Sprint(harness.Payloads(app.Take(1, 1))), "[order]")
	harness.Equal(t, name+": delayed jobs", harness.AdminQueueCall[api.Tenant](a, 200, http.MethodGet, "/keys/"+name, "").Delayed, 2)
	app.WantEmpty()
}
