package socket

import (
	"net/url"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/headertext"
)

// route describes one endpoint of the API. Each {} in its path is a placeholder for one path segment.
type route struct {
	method    string
	path      string
	faces     []Face
	params    []string // the query parameters that it accepts
	hasBody   bool     // it accepts a request body
	readsJobs bool     // it looks up jobs, and may wait for them
	use       connectionUse
	// serve returns the value to send with status 200, or nil if it has written the response itself.
	serve func(*exchange) (any, error)
}

// connectionUse says against which limit a request's connection counts.
type connectionUse uint8

const (
	ordinaryUse connectionUse = iota
	settling                  // see exchange.placeSettlement
	pulling                   // the handler decides; see exchange.placePull
)

var (
	onApp   = []Face{App}
	onAdmin = []Face{Admin}
	onBoth  = []Face{App, Admin}
)

// routes lists every endpoint of the API.
var routes = []route{
	{method: "POST", path: "/v1/queues/{}/messages", faces: onApp, hasBody: true, serve: (*exchange).handlePublish},
	{method: "POST", path: "/v1/queues/{}/check", faces: onApp, params: []string{"size", "ahead", "ahead_bytes", "ahead_other_levels", "others", "others_bytes"}, serve: (*exchange).handleCheck},
	{method: "POST", path: "/v1/queues/{}/batch", faces: onApp, hasBody: true, serve: (*exchange).handleBatch},
	{method: "POST", path: "/v1/events/{}", faces: onApp, hasBody: true, serve: (*exchange).handleEmit},
	{method: "POST", path: "/v1/capsules/{}/pull", faces: onApp, params: []string{"max", "wait", "lease", "session"}, hasBody: true, use: pulling, serve: (*exchange).handlePull},
	{method: "POST", path: "/v1/capsules/{}/next", faces: onApp, params: []string{"wait", "lease", "session"}, serve: (*exchange).handleNext},
	{method: "POST", path: "/v1/settle", faces: onApp, hasBody: true, use: settling, serve: (*exchange).handleSettle},
	{method: "POST", path: "/v1/messages/{}/ack", faces: onApp, params: []string{"cost", "cause", "output", "reason"}, use: settling, serve: settleHandler(api.Ack)},
	{method: "POST", path: "/v1/messages/{}/nack", faces: onApp, params: []string{"delay", "reason", "cost", "cause"}, use: settling, serve: settleHandler(api.Nack)},
	{method: "POST", path: "/v1/messages/{}/reject", faces: onApp, params: []string{"reason", "cost", "cause"}, use: settling, serve: settleHandler(api.Reject)},
	{method: "POST", path: "/v1/messages/{}/snooze", faces: onApp, params: []string{"delay", "scope", "reason", "cost", "cause", "pause", "no_work", "progress"}, use: settling, serve: settleHandler(api.Snooze)},
	{method: "POST", path: "/v1/messages/{}/extend", faces: onApp, params: []string{"lease", "progress"}, use: settling, serve: settleHandler(api.Extend)},
	{method: "GET", path: "/v1/messages/{}/steps", faces: onApp, serve: stepHandler((*exchange).handleListSteps)},
	{method: "PUT", path: "/v1/messages/{}/steps/{}", faces: onApp, params: []string{"cost"}, hasBody: true, serve: stepHandler((*exchange).handlePutStep)},
	{method: "POST", path: "/v1/messages/{}/steps/{}/charge", faces: onApp, params: []string{"cost"}, serve: stepHandler((*exchange).handleChargeStep)},
	{method: "POST", path: "/v1/messages/{}/signals/{}/wait", faces: onApp, params: []string{"timeout"}, serve: stepHandler((*exchange).handleWaitForSignal)},
	{method: "POST", path: "/v1/queues/{}/signals/{}", faces: onBoth, params: []string{"key", "id", "seq"}, hasBody: true, serve: (*exchange).handleSignal},
	{method: "POST", path: "/v1/messages/{}/give-way", faces: onApp, serve: stepHandler((*exchange).handleGiveWay)},
	{method: "GET", path: "/v1/session", faces: onApp, serve: (*exchange).handleSession},
	{method: "POST", path: "/v1/session/{}/stop", faces: onApp, serve: (*exchange).handleSessionStop},
	{method: "POST", path: "/v1/session/{}/blocked", faces: onApp, serve: (*exchange).handleSessionBlocked},
	{method: "POST", path: "/v1/topics/{}", faces: onApp, hasBody: true, serve: (*exchange).handleBroadcast},
	{method: "GET", path: "/v1/topics/{}", faces: onApp, serve: (*exchange).handleSubscribe},

	{method: "GET", path: "/v1/status", faces: onBoth, serve: (*exchange).handleStatus},
	{method: "GET", path: "/v1/overview", faces: onBoth, serve: (*exchange).handleOverview},
	{method: "GET", path: "/v1/queues", faces: onBoth, serve: (*exchange).handleListQueues},
	{method: "GET", path: "/v1/queues/{}", faces: onBoth, params: []string{"keys"}, serve: (*exchange).handleGetQueue},
	{method: "GET", path: "/v1/queues/{}/peek", faces: onBoth, params: []string{"max", "priority", "key"}, serve: (*exchange).handlePeek},
	{method: "GET", path: "/v1/queues/{}/jobs", faces: onBoth, params: withFilters("state", "retries", "without_paused", "slowest", "max", "after", "payload", "wait"), readsJobs: true, serve: (*exchange).handleListJobs},
	{method: "POST", path: "/v1/queues/{}/jobs/search", faces: onBoth, params: withFilters("state", "retries", "without_paused", "slowest", "max", "after", "payload"), hasBody: true, readsJobs: true, serve: (*exchange).handleListJobs},
	{method: "GET", path: "/v1/queues/{}/jobs/{}", faces: onBoth, params: []string{"wait", "payload"}, readsJobs: true, serve: (*exchange).handleGetJob},
	{method: "POST", path: "/v1/queues/{}/jobs/wait", faces: onBoth, hasBody: true, readsJobs: true, serve: (*exchange).handleWaitForJobs},
	{method: "POST", path: "/v1/queues/{}/jobs/cancel", faces: onBoth, hasBody: true, serve: (*exchange).handleCancelJob},
	{method: "POST", path: "/v1/queues/{}/jobs/purge", faces: onBoth, params: []string{"max", "until"}, serve: (*exchange).handlePurgeJobs},
	{method: "GET", path: "/v1/queues/{}/schedules", faces: onBoth, params: []string{"key", "max", "after"}, serve: (*exchange).handleListSchedules},
	{method: "PUT", path: "/v1/queues/{}/schedules/{}", faces: onBoth, hasBody: true, serve: (*exchange).handleSetSchedule},
	{method: "GET", path: "/v1/queues/{}/schedules/{}", faces: onBoth, params: []string{"key"}, serve: (*exchange).handleGetSchedule},
	{method: "DELETE", path: "/v1/queues/{}/schedules/{}", faces: onBoth, params: []string{"key"}, serve: (*exchange).handleDeleteSchedule},

	{method: "GET", path: "/v1/workers", faces: onAdmin, serve: (*exchange).handleListWorkers},
	{method: "POST", path: "/v1/queues/{}/schedules/{}/run", faces: onAdmin, params: []string{"key"}, serve: (*exchange).handleRunSchedule},
	{method: "POST", path: "/v1/queues/{}/schedules/{}/pause", faces: onAdmin, params: []string{"key", "reason"}, serve: (*exchange).handlePauseSchedule},
	{method: "POST", path: "/v1/queues/{}/schedules/{}/resume", faces: onAdmin, params: []string{"key"}, serve: (*exchange).handleResumeSchedule},
	{method: "GET", path: "/v1/queues/{}/delayed", faces: onAdmin, params: []string{"max"}, serve: (*exchange).handleListDelayed},
	{method: "DELETE", path: "/v1/queues/{}/delayed/{}", faces: onAdmin, serve: (*exchange).handleCancelDelayed},
	{method: "GET", path: "/v1/queues/{}/dead", faces: onAdmin, params: withFilters("max", "after"), serve: (*exchange).handleListDead},
	{method: "GET", path: "/v1/queues/{}/dead/summary", faces: onAdmin, params: withFilters("max"), serve: (*exchange).handleDeadSummary},
	{method: "POST", path: "/v1/queues/{}/dead/search", faces: onAdmin, params: withFilters("max", "after"), hasBody: true, readsJobs: true, serve: (*exchange).handleListDead},
	{method: "POST", path: "/v1/queues/{}/dead/summary", faces: onAdmin, params: withFilters("max"), hasBody: true, readsJobs: true, serve: (*exchange).handleDeadSummary},
	{method: "GET", path: "/v1/queues/{}/dead/{}", faces: onAdmin, serve: (*exchange).handleGetDead},
	{method: "DELETE", path: "/v1/queues/{}/dead/{}", faces: onAdmin, serve: (*exchange).handleDropDead},
	{method: "POST", path: "/v1/queues/{}/dead/retry", faces: onAdmin, hasBody: true, serve: (*exchange).handleRetryDead},
	{method: "POST", path: "/v1/queues/{}/dead/purge", faces: onAdmin, params: withFilters("max", "after"), hasBody: true, serve: (*exchange).handlePurgeDead},
	{method: "POST", path: "/v1/drain", faces: onAdmin, params: []string{"wait"}, serve: (*exchange).handleDrain},
	{method: "POST", path: "/v1/dashboard", faces: onAdmin, serve: (*exchange).handleDashboardLink},
	{method: "POST", path: "/v1/queues/{}/pause", faces: onAdmin, params: []string{"reason"}, serve: (*exchange).handlePause},
	{method: "POST", path: "/v1/queues/{}/resume", faces: onAdmin, serve: (*exchange).handleResume},
	{method: "POST", path: "/v1/queues/{}/purge", faces: onAdmin, params: []string{"max", "until", "kind"}, serve: (*exchange).handlePurge},
	{method: "POST", path: "/v1/queues/{}/cancel", faces: onAdmin, hasBody: true, serve: (*exchange).handleCancel},
	{method: "POST", path: "/v1/queues/{}/wake", faces: onAdmin, hasBody: true, serve: (*exchange).handleWake},
	{method: "POST", path: "/v1/queues/{}/rerun", faces: onAdmin, hasBody: true, serve: (*exchange).handleRerun},
	{method: "POST", path: "/v1/queues/{}/rerun/plan", faces: onAdmin, params: []string{"id", "key", "kind", "since", "until", "error"}, hasBody: true, readsJobs: true, serve: (*exchange).handlePlanRerun},
	{method: "POST", path: "/v1/queues/{}/rerun/batch", faces: onAdmin, hasBody: true, serve: (*exchange).handleRerunBatch},
	{method: "POST", path: "/v1/queues/{}/kinds/{}/pause", faces: onAdmin, params: []string{"reason"}, serve: (*exchange).handlePauseKind},
	{method: "POST", path: "/v1/queues/{}/kinds/{}/resume", faces: onAdmin, serve: (*exchange).handleResumeKind},
	{method: "POST", path: "/v1/queues/{}/keys/{}/pause", faces: onAdmin, params: []string{"reason"}, serve: (*exchange).handlePause},
	{method: "POST", path: "/v1/queues/{}/keys/{}/resume", faces: onAdmin, serve: (*exchange).handleResume},
	{method: "POST", path: "/v1/queues/{}/keys/{}/purge", faces: onAdmin, params: []string{"max", "until", "kind"}, serve: (*exchange).handlePurge},
	{method: "GET", path: "/v1/queues/{}/keys/{}/weight", faces: onAdmin, serve: (*exchange).handleGetWeight},
	{method: "PUT", path: "/v1/queues/{}/keys/{}/weight", faces: onAdmin, hasBody: true, serve: (*exchange).handleSetWeight},
	{method: "DELETE", path: "/v1/queues/{}/keys/{}/weight", faces: onAdmin, serve: (*exchange).handleUnsetWeight},
	{method: "GET", path: "/v1/queues/{}/keys/{}", faces: onAdmin, serve: (*exchange).handleGetTenant},
	{method: "GET", path: "/v1/queues/{}/keys/{}/plan", faces: onAdmin, serve: (*exchange).handleGetPlan},
	{method: "PUT", path: "/v1/queues/{}/keys/{}/plan", faces: onAdmin, hasBody: true, serve: (*exchange).handleSetPlan},
	{method: "DELETE", path: "/v1/queues/{}/keys/{}/plan", faces: onAdmin, serve: (*exchange).handleUnsetPlan},
	{method: "POST", path: "/v1/queues/{}/keys/{}/erase", faces: onAdmin, serve: (*exchange).handleErase},
	{method: "PUT", path: "/v1/keys/{}/plan", faces: onAdmin, hasBody: true, serve: (*exchange).handleSetPlanInAllQueues},
	{method: "DELETE", path: "/v1/keys/{}/plan", faces: onAdmin, serve: (*exchange).handleUnsetPlanInAllQueues},
}

// queueCreatingPaths lists the publish and pull routes, which may create their queue on first use. Setting a schedule
// may do so too; see dispatch. Routes that only read never create a queue.
var queueCreatingPaths = []string{"/v1/queues/{}/messages", "/v1/queues/{}/check", "/v1/queues/{}/batch", "/v1/capsules/{}/pull", "/v1/capsules/{}/next"}

// dispatch finds the request's route, runs the checks that all routes share, and calls the route's handler.
func (x *exchange) dispatch() (any, error) {
	route, err := x.findRoute()
	if err != nil {
		return nil, err
	}
	if x.encodesText, err = headertext.Decode(x.r.Header); err != nil {
		return nil, invalidHeader("%v", err)
	}
	if x.Face == Admin && route.method != "GET" && !route.readsJobs {
		x.beginChange()
	}
	if !route.readsJobs {
		x.leaveReaders()
	}
	if route.use == settling {
		x.placeSettlement()
	} else if route.use == ordinaryUse {
		if err := x.place(); err != nil {
			return nil, err
		}
	}
	if x.Create != nil && (slices.Contains(queueCreatingPaths, route.path) || route.method == "PUT" && route.path == "/v1/queues/{}/schedules/{}") {
		if err := x.createQueuesInPath(strings.HasPrefix(route.path, "/v1/capsules/")); err != nil {
			return nil, err
		}
	}
	if strings.HasPrefix(route.path, "/v1/queues/{}") {
		q, ok := x.Agent.Definition(x.names[0])
		if !ok {
			return nil, unknownQueue(x.names[0])
		}
		x.queue = &q
	}
	if strings.Contains(route.path, "/keys/{}") {
		x.key = &x.names[len(x.names)-1]
		if err := checkKey(*x.key); err != nil {
			return nil, err
		}
	}
	if err := x.query.parse(x.r.URL.RawQuery, route.params); err != nil {
		return nil, err
	}
	if !route.hasBody {
		if err := x.checkNoBody(); err != nil {
			return nil, err
		}
	}
	return route.serve(x)
}

// findRoute returns the route that matches the request, and stores the values of its path placeholders in x.names. If
// the path exists only with other methods, it sets the Allow header and returns an error.
func (x *exchange) findRoute() (*route, error) {
	parts := strings.Split(x.r.URL.EscapedPath(), "/")
	var other []string // the other methods that this path accepts
	onOtherSocket := false
	for i := range routes {
		rt := &routes[i]
		names, ok := rt.match(parts)
		switch here := slices.Contains(rt.faces, x.Face); {
		case !ok:
		case here && rt.method == x.r.Method:
			x.names = names
			return rt, nil
		case here && !slices.Contains(other, rt.method):
			other = append(other, rt.method)
		case !here && rt.method == x.r.Method:
			onOtherSocket = true
		}
	}
	switch {
	case onOtherSocket && x.Face == App:
		return nil, newError(api.CodeNotFound, "this call is for operators: use the admin socket")
	case onOtherSocket:
		return nil, newError(api.CodeNotFound, "this call is for apps: use the app socket")
	case len(other) > 0:
		x.w.Header()["Allow"] = []string{strings.Join(other, ", ")}
		return nil, newError(api.CodeMethodNotAllowed, "this path does not accept the method %.32s: use %s", x.r.Method, strings.Join(other, " or "))
	}
	return nil, newError(api.CodeNotFound, "the API has no such call (%.128s): all paths begin with /v1/, and docs/protocol.md lists them", x.r.URL.Path)
}

// match reports whether the path segments in parts match the route. It also returns the unescaped value of each {}
// placeholder.
func (rt *route) match(parts []string) (names []string, ok bool) {
	last := ""
	for want := range strings.SplitSeq(rt.path, "/") {
		if len(parts) == 0 {
			return nil, false
		}
		part := parts[0]
		parts = parts[1:]
		if want == "{}" {
			name, err := url.PathUnescape(part)
			if err != nil || name == "" && last != "keys" { // an empty key selects the jobs without a tenant
				return nil, false
			}
			names = append(names, name)
		} else if want != part {
			return nil, false
		}
		last = want
	}
	return names, len(parts) == 0
}
