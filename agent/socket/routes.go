package socket

import (
	"net/url"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

// route is one call of the API. A {} in its path is a name.
type route struct {
	method string
	path   string
	faces  []Face
	takes  []string                     // its parameters
	body   bool                         // it takes a body
	reads  bool                         // it reads jobs, and may wait for them
	serve  func(*exchange) (any, error) // the answer with status 200; nil: it has answered by itself
}

var (
	onApp   = []Face{App}
	onAdmin = []Face{Admin}
	onBoth  = []Face{App, Admin}
)

// table is the API.
var table = []route{
	{method: "POST", path: "/v1/queues/{}/messages", faces: onApp, body: true, serve: (*exchange).publish},
	{method: "POST", path: "/v1/queues/{}/batch", faces: onApp, body: true, serve: (*exchange).batch},
	{method: "POST", path: "/v1/events/{}", faces: onApp, body: true, serve: (*exchange).emit},
	{method: "POST", path: "/v1/capsules/{}/pull", faces: onApp, takes: []string{"max", "wait", "lease", "session"}, body: true, serve: (*exchange).pull},
	{method: "POST", path: "/v1/capsules/{}/next", faces: onApp, takes: []string{"wait", "lease", "session"}, serve: (*exchange).next},
	{method: "POST", path: "/v1/settle", faces: onApp, body: true, serve: (*exchange).settle},
	{method: "POST", path: "/v1/messages/{}/ack", faces: onApp, takes: []string{"cost", "output"}, serve: verb(api.Ack)},
	{method: "POST", path: "/v1/messages/{}/nack", faces: onApp, takes: []string{"delay", "reason", "cost"}, serve: verb(api.Nack)},
	{method: "POST", path: "/v1/messages/{}/reject", faces: onApp, takes: []string{"reason", "cost"}, serve: verb(api.Reject)},
	{method: "POST", path: "/v1/messages/{}/snooze", faces: onApp, takes: []string{"delay", "scope", "reason", "cost"}, serve: verb(api.Snooze)},
	{method: "POST", path: "/v1/messages/{}/extend", faces: onApp, takes: []string{"lease", "progress"}, serve: verb(api.Extend)},
	{method: "GET", path: "/v1/session", faces: onApp, serve: (*exchange).session},
	{method: "POST", path: "/v1/session/{}/stop", faces: onApp, serve: (*exchange).stopSession},
	{method: "POST", path: "/v1/session/{}/blocked", faces: onApp, serve: (*exchange).blockSession},
	{method: "POST", path: "/v1/topics/{}", faces: onApp, body: true, serve: (*exchange).broadcast},
	{method: "GET", path: "/v1/topics/{}", faces: onApp, serve: (*exchange).subscribe},

	{method: "GET", path: "/v1/status", faces: onBoth, serve: (*exchange).status},
	{method: "GET", path: "/v1/overview", faces: onBoth, serve: (*exchange).overview},
	{method: "GET", path: "/v1/queues", faces: onBoth, serve: (*exchange).queues},
	{method: "GET", path: "/v1/queues/{}", faces: onBoth, takes: []string{"keys"}, serve: (*exchange).show},
	{method: "GET", path: "/v1/queues/{}/peek", faces: onBoth, takes: []string{"max", "priority", "key"}, serve: (*exchange).peek},
	{method: "GET", path: "/v1/queues/{}/jobs", faces: onBoth, takes: []string{"id", "key", "state", "kind", "max", "after", "wait", "payload"}, reads: true, serve: (*exchange).jobs},
	{method: "GET", path: "/v1/queues/{}/jobs/{}", faces: onBoth, takes: []string{"wait", "payload"}, reads: true, serve: (*exchange).job},
	{method: "POST", path: "/v1/queues/{}/jobs/wait", faces: onBoth, body: true, reads: true, serve: (*exchange).waitForJobs},
	{method: "POST", path: "/v1/queues/{}/jobs/cancel", faces: onBoth, body: true, serve: (*exchange).cancelJob},
	{method: "POST", path: "/v1/queues/{}/jobs/purge", faces: onBoth, takes: []string{"max", "until"}, serve: (*exchange).purgeJobs},
	{method: "GET", path: "/v1/queues/{}/schedules", faces: onBoth, takes: []string{"key", "max", "after"}, serve: (*exchange).listSchedules},
	{method: "PUT", path: "/v1/queues/{}/schedules/{}", faces: onBoth, body: true, serve: (*exchange).setSchedule},
	{method: "GET", path: "/v1/queues/{}/schedules/{}", faces: onBoth, takes: []string{"key"}, serve: (*exchange).showSchedule},
	{method: "DELETE", path: "/v1/queues/{}/schedules/{}", faces: onBoth, takes: []string{"key"}, serve: (*exchange).deleteSchedule},

	{method: "GET", path: "/v1/queues/{}/delayed", faces: onAdmin, takes: []string{"max"}, serve: (*exchange).delayed},
	{method: "DELETE", path: "/v1/queues/{}/delayed/{}", faces: onAdmin, serve: (*exchange).cancelDelayed},
	{method: "GET", path: "/v1/queues/{}/dead", faces: onAdmin, takes: deadFiltersAnd("max", "after"), serve: (*exchange).deadList},
	{method: "GET", path: "/v1/queues/{}/dead/summary", faces: onAdmin, takes: deadFiltersAnd("max"), serve: (*exchange).deadSummary},
	{method: "GET", path: "/v1/queues/{}/dead/{}", faces: onAdmin, serve: (*exchange).deadShow},
	{method: "DELETE", path: "/v1/queues/{}/dead/{}", faces: onAdmin, serve: (*exchange).deadDrop},
	{method: "POST", path: "/v1/queues/{}/dead/retry", faces: onAdmin, body: true, serve: (*exchange).deadRetry},
	{method: "POST", path: "/v1/queues/{}/dead/purge", faces: onAdmin, takes: deadFiltersAnd("max", "after"), serve: (*exchange).deadPurge},
	{method: "POST", path: "/v1/drain", faces: onAdmin, takes: []string{"wait"}, serve: (*exchange).drain},
	{method: "POST", path: "/v1/dashboard", faces: onAdmin, serve: (*exchange).dashboard},
	{method: "POST", path: "/v1/queues/{}/pause", faces: onAdmin, serve: (*exchange).pause},
	{method: "POST", path: "/v1/queues/{}/resume", faces: onAdmin, serve: (*exchange).resume},
	{method: "POST", path: "/v1/queues/{}/purge", faces: onAdmin, takes: []string{"max", "until"}, serve: (*exchange).purge},
	{method: "POST", path: "/v1/queues/{}/cancel", faces: onAdmin, body: true, serve: (*exchange).cancel},
	{method: "POST", path: "/v1/queues/{}/keys/{}/pause", faces: onAdmin, serve: (*exchange).pause},
	{method: "POST", path: "/v1/queues/{}/keys/{}/resume", faces: onAdmin, serve: (*exchange).resume},
	{method: "POST", path: "/v1/queues/{}/keys/{}/purge", faces: onAdmin, takes: []string{"max", "until"}, serve: (*exchange).purge},
	{method: "GET", path: "/v1/queues/{}/keys/{}/weight", faces: onAdmin, serve: (*exchange).weight},
	{method: "PUT", path: "/v1/queues/{}/keys/{}/weight", faces: onAdmin, body: true, serve: (*exchange).setWeight},
	{method: "DELETE", path: "/v1/queues/{}/keys/{}/weight", faces: onAdmin, serve: (*exchange).unsetWeight},
	{method: "GET", path: "/v1/queues/{}/keys/{}", faces: onAdmin, serve: (*exchange).tenant},
	{method: "GET", path: "/v1/queues/{}/keys/{}/plan", faces: onAdmin, serve: (*exchange).plan},
	{method: "PUT", path: "/v1/queues/{}/keys/{}/plan", faces: onAdmin, body: true, serve: (*exchange).setPlan},
	{method: "DELETE", path: "/v1/queues/{}/keys/{}/plan", faces: onAdmin, serve: (*exchange).unsetPlan},
	{method: "POST", path: "/v1/queues/{}/keys/{}/erase", faces: onAdmin, serve: (*exchange).erase},
}

// firstUses are the calls that may create their queue. Reads never do.
var firstUses = []string{"/v1/queues/{}/messages", "/v1/queues/{}/batch", "/v1/capsules/{}/pull", "/v1/capsules/{}/next"}

// call finds the route of a request, makes the checks that all routes share, and calls its handler.
func (x *exchange) call() (any, error) {
	route, err := x.find()
	if err != nil {
		return nil, err
	}
	if !route.reads {
		x.unseatReader()
	}
	if x.Create != nil && (slices.Contains(firstUses, route.path) || route.method == "PUT" && route.path == "/v1/queues/{}/schedules/{}") {
		if err := x.createNamed(strings.HasPrefix(route.path, "/v1/capsules/")); err != nil {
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
		x.key = &x.names[1]
		if err := checkKey(*x.key); err != nil {
			return nil, err
		}
	}
	if err := x.query.read(x.r.URL.RawQuery, route.takes); err != nil {
		return nil, err
	}
	if !route.body {
		if err := x.noBody(); err != nil {
			return nil, err
		}
	}
	return route.serve(x)
}

// find returns the route of the request, and notes the names in its path. For a method that the path does not have it sets the
// header Allow.
func (x *exchange) find() (*route, error) {
	parts := strings.Split(x.r.URL.EscapedPath(), "/")
	var other []string // methods that the path has
	elsewhere := false
	for i := range table {
		rt := &table[i]
		names, ok := rt.match(parts)
		switch here := slices.Contains(rt.faces, x.Face); {
		case !ok:
		case here && rt.method == x.r.Method:
			x.names = names
			return rt, nil
		case here && !slices.Contains(other, rt.method):
			other = append(other, rt.method)
		case !here && rt.method == x.r.Method:
			elsewhere = true
		}
	}
	switch {
	case elsewhere && x.Face == App:
		return nil, refuse(api.CodeNotFound, "this call is for operators: use the admin socket")
	case elsewhere:
		return nil, refuse(api.CodeNotFound, "this call is for apps: use the app socket")
	case len(other) > 0:
		x.w.Header()["Allow"] = []string{strings.Join(other, ", ")}
		return nil, refuse(api.CodeMethodNotAllowed, "this path does not accept the method %.32s: use %s", x.r.Method, strings.Join(other, " or "))
	}
	return nil, refuse(api.CodeNotFound, "the API has no such call (%.128s): all paths begin with /v1/, and docs/protocol.md lists them", x.r.URL.Path)
}

// match compares a path's parts with the route's, and returns the names that its {} stand for.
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
			if err != nil || name == "" && last != "keys" { // the key of messages without one has no bytes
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
