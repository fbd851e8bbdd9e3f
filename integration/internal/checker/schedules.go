package checker

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// tickInterval is the interval of every schedule. Because it never varies, setting a schedule again does not move
	// its ticks.
	tickInterval = time.Second
	// plainSchedule and soloSchedule are the two schedule names that each tenant can use. A schedule named soloSchedule
	// skips ticks while its previous job is unfinished.
	plainSchedule, soloSchedule = "plain", "solo"
)

// A scheduleRef identifies a schedule by its tenant and name.
type scheduleRef struct{ key, name string }

// A scheduleCall is the record of a call that sets, deletes or shows a schedule.
type scheduleCall struct {
	*call
	scheduleRef
	method  string
	version message   // for a PUT, the job that each tick publishes
	missing bool      // the schedule did not exist; the call still counts as confirmed
	next    time.Time // the next tick, if the response shows the schedule
	last    time.Time // the latest tick that published a job, or zero
}

func drawScheduleRef(t *rapid.T, st *messageStyle) scheduleRef {
	return scheduleRef{key: oneOf(t, st.keys...), name: oneOf(t, plainSchedule, plainSchedule, soloSchedule)}
}

func drawSetSchedule(t *rapid.T, st *messageStyle) action {
	agent, ref, like := drawAgent(t), drawScheduleRef(t, st), st.drawMessage(t)
	version := message{name: like.name, key: ref.key, kind: like.kind, level: like.level, lock: like.lock, limit: like.limit, tick: true}
	return func(s *session) { s.setSchedule(agent, ref, version) }
}

func drawDeleteSchedule(t *rapid.T, st *messageStyle) action {
	agent, ref := drawAgent(t), drawScheduleRef(t, st)
	return func(s *session) { s.callSchedule(agent, http.MethodDelete, ref, message{}) }
}

// drawAwaitTick generates an action that sleeps for one tick and then reads a schedule. Without these sleeps, most
// scripts would end after only a few ticks.
func drawAwaitTick(t *rapid.T, _ *messageStyle) action {
	agent, age := drawAgent(t), drawAge(t)
	return func(s *session) {
		if refs := s.schedules(); len(refs) > 0 {
			time.Sleep(tickInterval)
			s.callSchedule(agent, http.MethodGet, refs[age%len(refs)], message{})
		}
	}
}

// setSchedule sets a schedule, and retries until an agent confirms it. The rules need the response, because nothing
// else reveals the times of the ticks.
func (s *session) setSchedule(agent int, ref scheduleRef, version message) {
	s.retryUntil("a schedule is set", func() bool { return s.callSchedule(agent, http.MethodPut, ref, version).outcome == confirmed })
}

// callSchedule sets, deletes or shows a schedule, depending on the HTTP method, and records the call. Only a PUT uses
// the version.
func (s *session) callSchedule(agent int, method string, ref scheduleRef, version message) *scheduleCall {
	req := request{agent: agent, admin: true, method: method, path: s.path(fmt.Sprint("/schedules/", ref.name, "?key=", ref.key))}
	if method == http.MethodPut {
		req.path, req.headers, req.body = s.path("/schedules/"+ref.name), version.headers(), version.payload()
		req.headers[api.HeaderEvery] = tickInterval.String()
		if ref.name == soloSchedule {
			req.headers[api.HeaderDedup] = string(api.DedupUnfinished)
		}
	}
	c, body := s.send(req)
	sc := &scheduleCall{call: c, scheduleRef: ref, method: method, version: version, missing: c.code == api.CodeUnknownSchedule}
	switch {
	case sc.missing:
		c.outcome = confirmed
	case method == http.MethodDelete && c.outcome == refused:
		// A deletion consists of several internal requests, and any of them might have caused the error.
		c.outcome = unknown
	case method != http.MethodDelete:
		if answer, ok := decode[api.Schedule](c, body); ok && answer.NextAt != nil {
			sc.next = *answer.NextAt
			if answer.LastAt != nil {
				sc.last = *answer.LastAt
			}
		}
	}
	s.record(c, func(h *history) { h.scheduleCalls = append(h.scheduleCalls, sc) })
	return sc
}

// schedules returns every schedule that the session has tried to set, including deleted ones.
func (s *session) schedules() (refs []scheduleRef) {
	s.locked(func() { refs = s.history.scheduleRefs() })
	return refs
}

func (h *history) scheduleRefs() (refs []scheduleRef) {
	for _, c := range h.scheduleCalls {
		if c.method == http.MethodPut && !slices.Contains(refs, c.scheduleRef) {
			refs = append(refs, c.scheduleRef)
		}
	}
	return refs
}

// endSchedules deletes all schedules. Before it deletes a schedule, it waits for one more tick, unless the schedule is
// allowed to skip ticks or the queue can be full.
func (s *session) endSchedules() {
	since := time.Now()
	for i, ref := range s.schedules() {
		s.retryUntil("a schedule ticks", func() bool {
			c := s.callSchedule(i%Agents, http.MethodGet, ref, message{})
			return c.outcome == confirmed && (c.missing || c.last.After(since) || ref.name == soloSchedule || s.queue.isBounded())
		})
		s.retryUntil("a schedule is deleted", func() bool { return s.callSchedule(i%Agents, http.MethodDelete, ref, message{}).outcome == confirmed })
	}
}
