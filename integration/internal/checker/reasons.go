package checker

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// explainWaits checks that every job which waits beside a free worker has a reason. The callback offers the queue a free
// worker. The reads are not one snapshot, so only a disagreement that lasts is a violation.
func (s *session) explainWaits(agent int, offerWorker func()) {
	var why string
	explained := s.await(func() bool {
		offerWorker()
		why = s.findUnexplainedWait(agent)
		return why == ""
	})
	if !explained {
		s.addFinding(finding{promise: promiseReason, text: fmt.Sprintf("for %v: %s", progressTimeout, why)})
	}
}

// findUnexplainedWait reads each waiting job, its tenant and the queue. It describes the first disagreement, or returns "".
func (s *session) findUnexplainedWait(agent int) string {
	const unanswered = "a read fails"
	get := func(path string) (*call, []byte) {
		return s.send(request{agent: agent, admin: true, method: http.MethodGet, path: s.path(path)})
	}
	list, listed := decode[api.JobList](get("/jobs?state=waiting"))
	status, ok := decode[api.QueueStatus](get(""))
	if !listed || !ok {
		return unanswered
	}
	for _, entry := range list.Jobs {
		j, ok := decode[api.Job](get(fmt.Sprint("/jobs/", entry.Seq)))
		ofTenant := status.HeldBack
		if ok && s.queue.tracksTenants() {
			var tenant api.Tenant
			tenant, ok = decode[api.Tenant](get("/keys/" + j.Key))
			ofTenant = tenant.HeldBack
		}
		if !ok {
			return unanswered
		}
		if why := describeUnexplained(j, ofTenant, status); why != "" {
			return why
		}
	}
	return ""
}

// describeUnexplained says what is missing from the reasons that a job, its tenant and its queue give, or returns "". The
// queue names only one reason for each tenant, and it lists paused tenants elsewhere.
func describeUnexplained(j api.Job, ofTenant []api.HeldBack, status api.QueueStatus) string {
	const paused = "paused"
	tenantNames := func(because string) bool {
		return because == paused && status.Paused || slices.ContainsFunc(ofTenant, func(h api.HeldBack) bool { return h.Because == because })
	}
	queueAgrees := slices.ContainsFunc(status.HeldBack, func(h api.HeldBack) bool { return tenantNames(h.Because) })
	// More workers would start the jobs that leave slots free, so those count as runnable.
	keepsSlots := slices.ContainsFunc(status.HeldBack, func(h api.HeldBack) bool {
		return h.Because == api.HeldBySpareSlots || h.Because == api.HeldBySlowStart
	})
	switch {
	case j.State != api.JobWaiting:
		return ""
	case j.HeldBack == nil:
		return describe(j) + " names no reason"
	case !tenantNames(j.HeldBack.Because) && !tenantNames(j.HeldBack.Also):
		return fmt.Sprintf("%s says %q, but its tenant says %+v", describe(j), j.HeldBack.Says, ofTenant)
	case !queueAgrees && !tenantNames(paused):
		return fmt.Sprintf("%s says %q, but the queue says %+v", describe(j), j.HeldBack.Says, status.HeldBack)
	case status.Runnable > 0 && !keepsSlots:
		return fmt.Sprintf("%s says %q, but %d jobs are runnable", describe(j), j.HeldBack.Says, status.Runnable)
	}
	return ""
}
