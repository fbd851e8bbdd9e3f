package checker

import (
	"fmt"
	"net/http"
	"slices"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

// This file has the operations and the rules for the steps that jobs store. They are unrelated to the steps of a script.

// A stepCall is the record of a call that stored one step of a delivered job, or read all of them.
type stepCall struct {
	*call
	name, sent string            // both are "" for a read
	shown      map[string]string // the values in the response, by name
}

// covers reports whether the response must show the named step if it is stored.
func (c *stepCall) covers(name string) bool { return c.name == "" || c.name == name }

// drawStepCall returns an action that stores or reads steps with the token of any delivery, even one that is over.
func drawStepCall(t *rapid.T, _ *messageStyle) action {
	agent, age, name := drawAgent(t), drawAge(t), oneOf(t, "a", "a", "b", "")
	return func(s *session) {
		var all []*delivery
		s.locked(func() {
			for _, p := range s.history.pulls {
				all = append(all, p.deliveries...)
			}
		})
		if d := byAge(all, age); d != nil && s.queue.steps {
			s.callSteps(agent, d, name)
		}
	}
}

// drawResumableRun returns an action that works like a handler with steps. It pulls, reads the newest job's steps, and
// stores one. It then gives way if the leader says so, and otherwise pauses or settles the job in any way.
func drawResumableRun(t *rapid.T, st *messageStyle) action {
	pull, name, in := drawPull(t, st), oneOf(t, "a", "b"), drawIntent(t)
	if pause := oneOf(t, "", "", api.PauseStopping, api.PauseStopping, api.PauseSleep); pause != "" {
		in = intent{result: api.Snooze, delayed: true, pause: pause}
	}
	return func(s *session) {
		pull(s)
		d := s.claimDelivery(0, in)
		if d == nil {
			return
		}
		in := in
		if s.queue.steps {
			s.callSteps(d.pull.agent, d, "")
			s.callSteps(d.pull.agent, d, name)
			if in.result != api.Extend && s.askToGiveWay(d) {
				in = intent{result: api.Snooze, delayed: true, pause: api.PauseGiveWay}
			}
		}
		s.settle(d.pull.agent, d, in)
	}
}

// callSteps stores a step with a new value for the delivered job. If the name is empty, it reads the job's steps.
func (s *session) callSteps(agent int, d *delivery, name string) {
	c := &stepCall{name: name, shown: map[string]string{}}
	req := request{agent: agent, method: http.MethodGet, path: "/v1/messages/" + d.Token + "/steps"}
	if name != "" {
		s.locked(func() {
			s.outputs++
			c.sent = fmt.Sprint(s.outputs)
		})
		req.method, req.path, req.body = http.MethodPut, req.path+"/"+name, c.sent
	}
	var body []byte
	if c.call, body = s.send(req); name == "" {
		for _, step := range decodeLines[api.Step](c.call, body) {
			c.shown[step.Name] = string(step.Value)
		}
	} else if value, ok := decode[int](c.call, body); ok {
		c.shown[name] = fmt.Sprint(value)
	}
	s.record(c.call, func(*history) { d.stepCalls = append(d.stepCalls, c) })
}

func (s *session) askToGiveWay(d *delivery) bool {
	c, body := s.send(request{agent: d.pull.agent, method: http.MethodPost, path: "/v1/messages/" + d.Token + "/give-way"})
	answer, _ := decode[api.GiveWay](c, body)
	s.record(c, func(*history) {})
	return answer.GiveWay
}

// stepCalls returns the calls about the steps of the job's deliveries.
func (j *job) stepCalls() (calls []*stepCall) {
	for _, d := range j.deliveries {
		calls = append(calls, d.stepCalls...)
	}
	return calls
}

// stepOwner returns the job whose steps j continues. That is j itself, unless j is a dead letter that was retried
// without a restart.
func (j *job) stepOwner() *job {
	if j.parent == nil || j.restarted {
		return j
	}
	return j.parent.stepOwner()
}

// checkSteps checks each response about the job's steps.
func (o *oracle) checkSteps(j *job) {
	family := filter(o.jobs, func(other *job) bool { return other.stepOwner() == j.stepOwner() })
	for _, d := range j.deliveries {
		for _, c := range filter(d.stepCalls, func(c *stepCall) bool { return c.outcome == confirmed }) {
			// The agent that holds a delivery learns only with its next heartbeat that another agent has settled it.
			ended := func(s *settlement) bool {
				return s.agent == c.agent && s.result != api.Extend && s.answer == api.StatusOK && s.to < c.from
			}
			if slices.ContainsFunc(d.settlements, ended) {
				o.report(promiseStepsEnd, c.to, j, "used its steps after it was settled: %s", c.text)
			}
			o.checkStepOrigins(j, c, family)
			if o.mustKeepSteps(j, family, c.to) {
				o.checkStepsKept(j, c)
			}
		}
	}
}

// checkStepOrigins checks that each value in the response was sent for a job that shares its steps with j.
func (o *oracle) checkStepOrigins(j *job, c *stepCall, family []*job) {
	for name, value := range c.shown {
		wrote := func(put *stepCall) bool { return put.name == name && put.sent == value && put.from <= c.to }
		if !slices.ContainsFunc(family, func(other *job) bool { return slices.ContainsFunc(other.stepCalls(), wrote) }) {
			o.report(promiseOwnSteps, c.to, j, "got the value %s for step %s, which it never stored", value, name)
		}
	}
}

// mustKeepSteps reports whether nothing can have deleted the job's steps by the time t. A dead letter that was retried
// twice can leave two jobs with the same steps, and either deletes them when it is acked.
func (o *oracle) mustKeepSteps(j *job, family []*job, t moment) bool {
	erased := slices.ContainsFunc(o.erasures, func(e *control) bool {
		return e.target.hasKey(j.key) && e.effect().overlaps(span{j.stepOwner().origin.from, t})
	})
	hasTwin := slices.ContainsFunc(family, func(a *job) bool {
		return slices.ContainsFunc(family, func(b *job) bool { return a != b && a.parent == b.parent })
	})
	return o.unfinished(j, t) && !erased && !hasTwin
}

// checkStepsKept checks that the response agrees with all earlier ones for j, and for the dead letters whose steps j
// continues. A step that a dead job stored only after its retry had begun need not be passed on.
func (o *oracle) checkStepsKept(j *job, c *stepCall) {
	for holder, before := j, c.from; ; holder, before = holder.parent, min(before, holder.origin.from) {
		for _, earlier := range filter(holder.stepCalls(), func(e *stepCall) bool { return e.outcome == confirmed && e.to < before }) {
			for name, value := range earlier.shown {
				if c.covers(name) && c.shown[name] != value {
					o.report(promiseStepsKept, c.to, j, "got %q for step %s, although %v had stored %s", c.shown[name], name, holder, value)
				}
			}
		}
		if holder == j.stepOwner() {
			return
		}
	}
}
