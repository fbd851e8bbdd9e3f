package checker

import (
	"net/http"

	"github.com/fairlead/fairlead/agent/api"
)

// tenantPath returns the URL path of an admin action on the tenant or the kind that target names. If target names
// neither, the path applies to the whole queue.
func (s *session) tenantPath(target selector, action string) string {
	if target.kind != "" {
		return s.path("/kinds/" + target.kind + "/" + action)
	}
	if target.key == nil {
		return s.path("/" + action)
	}
	return s.path("/keys/" + *target.key + "/" + action)
}

// cancel cancels the jobs that target selects, and records the call. It uses the app socket if asApp is true and the
// app's API can express the target. Otherwise it uses the admin socket.
func (s *session) cancel(agent int, target selector, asApp bool) *removal {
	req := request{agent: agent, admin: true, method: http.MethodPost, path: s.path("/cancel"),
		body: encode(api.CancelRequest{ID: target.id, Seq: target.seq, Key: target.key})}
	switch {
	case target.handle != "":
		req.method, req.path, req.body = http.MethodDelete, s.path("/delayed/"+target.handle), ""
	case asApp && (target.seq != 0 || target.id != "" && target.key != nil):
		req.admin, req.path = false, s.path("/jobs/cancel")
	}
	c, body := s.send(req)
	r := &removal{call: c, target: target, state: api.JobCancelled, count: 1}
	if target.handle == "" {
		answer, _ := decode[api.Cancelled](c, body)
		r.count = answer.Waiting + answer.Running
	}
	s.record(c, func(h *history) { h.removals = append(h.removals, r) })
	return r
}

func (s *session) purge(agent int, target selector) {
	c, body := s.send(request{agent: agent, admin: true, method: http.MethodPost, path: s.tenantPath(target, "purge")})
	answer, _ := decode[api.Purged](c, body)
	s.record(c, func(h *history) {
		h.removals = append(h.removals, &removal{call: c, target: target, state: api.JobPurged, count: answer.Removed})
	})
}

// wake ends the backoffs of all jobs, and records the call.
func (s *session) wake(agent int) {
	c, _ := s.send(request{agent: agent, admin: true, method: http.MethodPost, path: s.path("/wake"), body: `{"all":true}`})
	s.record(c, func(h *history) { h.wakes = append(h.wakes, c) })
}

// retry asks the agent to requeue the dead letter with the given sequence, and records the call.
func (s *session) retry(agent int, dead uint64, restart bool) {
	s.locked(func() { s.retried = true })
	c, body := s.send(request{agent: agent, admin: true, method: http.MethodPost, path: s.path("/dead/retry"), body: encode(api.DeadRetry{Seqs: []uint64{dead}, Restart: restart})})
	r := &retry{call: c, dead: dead, restart: restart}
	switch answer, ok := decode[api.DeadRetried](c, body); {
	case !ok:
	case len(answer.Jobs) == 1:
		r.seq = answer.Jobs[0].Seq
	case len(answer.Failed) == 1 && answer.Failed[0].Error != nil:
		c.fail(answer.Failed[0].Error.Code)
	default:
		c.fail(api.CodeNotFound)
	}
	s.record(c, func(h *history) { h.retries = append(h.retries, r) })
}
