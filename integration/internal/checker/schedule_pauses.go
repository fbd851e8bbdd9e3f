package checker

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

// pauseLag is how long the leader may take to follow the pause or the resume of a schedule.
const pauseLag = time.Second

// A schedulePause is the record of a call that pauses a schedule, and of the tries that resume it.
type schedulePause struct {
	*call
	scheduleRef
	resume span // from the start of the first try to the end of the last; it ends at forever until then
}

// drawPauseSchedule generates an action that sets a schedule, pauses it for a few ticks, sets it again meanwhile, and resumes
// it. Only one such action runs at a time, so that none ends the pause of another.
func drawPauseSchedule(t *rapid.T, st *messageStyle) action {
	agent, ref := drawAgent(t), drawScheduleRef(t, st)
	version := func() message {
		like := st.drawMessage(t)
		return message{name: like.name, key: ref.key, level: like.level, tick: true}
	}
	first, second := version(), version()
	return func(s *session) {
		var busy bool
		s.locked(func() { busy, s.pausing = s.pausing, true })
		if busy {
			return
		}
		defer s.locked(func() { s.pausing = false })
		s.setSchedule(agent, ref, first)
		send := func(action string) *call {
			c, _ := s.send(request{agent: agent, admin: true, method: http.MethodPost, path: s.path(fmt.Sprint("/schedules/", ref.name, "/", action, "?key=", ref.key))})
			s.record(c, func(*history) {})
			return c
		}
		p := &schedulePause{scheduleRef: ref, resume: span{forever, forever}, call: &call{span: span{s.now(), forever}, outcome: unknown}}
		s.locked(func() { s.history.schedulePauses = append(s.history.schedulePauses, p) })
		if c := send("pause"); c.outcome == confirmed {
			s.locked(func() { p.call = c })
			s.setSchedule(agent, ref, second)
			time.Sleep(pauseLag + 2*tickInterval)
		}
		s.locked(func() { p.resume.from = s.now() })
		s.retryUntil("a schedule is resumed", func() bool {
			c := send("resume")
			return c.outcome == confirmed || c.code == api.CodeUnknownSchedule
		})
		s.locked(func() { p.resume.to = s.now() })
	}
}

// mayBePaused reports whether the leader might have seen the schedule as paused at some time during s.
func (o *oracle) mayBePaused(ref scheduleRef, s span) bool {
	return slices.ContainsFunc(o.schedulePauses, func(p *schedulePause) bool {
		return p.scheduleRef == ref && s.overlaps(span{p.from, p.resume.to + pauseLag})
	})
}

// checkTickNotPaused checks that the job does not belong to a tick during a pause. A deletion ends the pause, and a fault can
// keep the leader from seeing it.
func (o *oracle) checkTickNotPaused(j *job) {
	if j.schedule == nil || j.seq == 0 {
		return
	}
	for _, p := range o.schedulePauses {
		if p.scheduleRef != *j.schedule || p.outcome != confirmed || !(span{p.to + pauseLag, p.resume.from}).covers(j.origin.span) {
			continue
		}
		if o.exists(p.scheduleRef, span{p.from, p.resume.from}) && !o.overlapsFault(span{p.from, p.to + pauseLag}) {
			o.report(promiseSchedulePause, j.origin.to, j, "was published, although its schedule was paused at %s", formatMoment(p.to))
		}
	}
}
