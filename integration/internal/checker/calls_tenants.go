package checker

import (
	"fmt"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// sendToBothAgents sends an admin request to each agent in turn, and retries until that agent confirms it. Both agents
// get the request because an agent applies its own change at once, but can take a second to see another agent's change.
// The onAttempt callback runs for every try.
//
// The result is one call that spans all the tries. It is nil if the queue does not support the request, or if an agent
// never confirms it.
func (s *session) sendToBothAgents(req request, onAttempt func(*history, *call)) *call {
	whole := &call{text: fmt.Sprint("both agents have confirmed ", req)}
	whole.from = s.now()
	req.pinned, req.admin = true, true
	for req.agent = range Agents {
		var last *call
		s.retryUntil("an agent confirms "+req.String(), func() bool {
			last, _ = s.send(req)
			s.record(last, func(h *history) { onAttempt(h, last) })
			return last.outcome == confirmed || last.code == api.CodeNeedsFairShare
		})
		if last.outcome != confirmed {
			return nil
		}
	}
	whole.to = s.now()
	return whole
}

func (s *session) pause(target selector) {
	if c := s.sendToBothAgents(request{method: http.MethodPost, path: s.tenantPath(target, "pause")}, func(*history, *call) {}); c != nil {
		s.record(c, func(h *history) {
			h.pauses, s.paused = append(h.pauses, &control{c, target}), append(s.paused, target)
		})
	}
}

// resume ends the pause and the snooze of the target, which is a tenant or the whole queue.
func (s *session) resume(target selector) {
	s.sendToBothAgents(request{method: http.MethodPost, path: s.tenantPath(target, "resume")}, func(h *history, c *call) {
		h.resumes = append(h.resumes, &control{c, target})
	})
}

func (s *session) resumeAll() {
	var targets []selector
	s.locked(func() { targets, s.paused = s.paused, nil })
	for _, target := range targets {
		s.resume(target)
	}
}

// assign assigns a plan to a tenant at both agents. An empty plan removes the assignment.
func (s *session) assign(key, plan string) {
	if !s.queue.plans {
		return
	}
	req := request{method: http.MethodDelete, path: s.tenantPath(selector{key: &key}, "plan")}
	if plan != "" {
		req.method, req.body = http.MethodPut, encode(map[string]string{"plan": plan})
	}
	a := &assignment{span: span{s.now(), forever}, key: key, plan: plan}
	s.locked(func() { s.history.assignments = append(s.history.assignments, a) })
	if c := s.sendToBothAgents(req, func(*history, *call) {}); c != nil {
		s.record(c, func(*history) { a.to = c.to })
	}
}

// erase erases a tenant, and retries until it succeeds, as the manual instructs. A failed try might have done any part
// of the work, so its outcome is recorded as unknown.
func (s *session) erase(agent int, key string) {
	target := selector{key: &key}
	s.retryUntil("an erasure is confirmed", func() bool {
		c, body := s.send(request{agent: agent, admin: true, method: http.MethodPost, path: s.tenantPath(target, "erase")})
		// An erasure also hides the jobs that end at the same instant. On a virtual clock many calls share an instant,
		// so extend the call until that instant has passed.
		time.Sleep(time.Nanosecond)
		c.to = s.now()
		answer, ok := decode[api.Erased](c, body)
		if !ok && c.code != api.CodeNeedsFairShare {
			c.outcome = unknown
		}
		s.record(c, func(h *history) {
			if c.outcome != refused {
				h.removals = append(h.removals, &removal{call: c, target: target, state: api.JobCancelled, count: answer.Waiting + answer.Running})
				h.erasures, h.resumes = append(h.erasures, &control{c, target}), append(h.resumes, &control{c, target})
			}
		})
		return c.outcome != unknown
	})
}
