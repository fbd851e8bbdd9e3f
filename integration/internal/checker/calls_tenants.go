package checker

import (
	"fmt"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// sendToBothAgents sends an operator's request to each agent until it is confirmed: an agent follows its own call at once, but another's only within
// a second. It returns one call that spans them all, or nil if the queue cannot do that.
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

// resume ends a pause and a snooze.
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

// assign gives a tenant a plan, or with "" takes its assigned plan away.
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

// erase asks again until the tenant is erased, as the manual says. A try that fails may have done any part of it.
func (s *session) erase(agent int, key string) {
	target := selector{key: &key}
	s.retryUntil("an erasure is confirmed", func() bool {
		c, body := s.send(request{agent: agent, admin: true, method: http.MethodPost, path: s.tenantPath(target, "erase")})
		// An erasure hides the jobs that end at its instant. On a virtual clock many calls share an instant, so the call lasts until it is over.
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
