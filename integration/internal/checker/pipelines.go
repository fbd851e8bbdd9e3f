package checker

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

// Beside the scripts and their faults, a few pipelines run in a queue of their own. Each pays for a step and then waits
// for a signal, while two senders race with its timeout, its pauses and its retries. Meanwhile an operator pauses a kind.
// Every backoff lasts an hour, so only a wake ends it.
const (
	pipelineQueue          = "{name: pipelines, fair_share: true, steps: true, ack_wait: 2s, retry: {max_attempts: 0, backoff: [1h]}, plans: {default: {weight: 1" + meteredBudget + "}}}"
	pipelinePath           = "/v1/queues/pipelines"
	declaredCost, usedCost = 100, 7
	// noSignal is the outcome of a wait that has timed out.
	noSignal = "timed out"
)

// These are the promises that only the pipelines check.
const (
	promiseWoken      = "no wake-up is lost"
	promiseOneOutcome = "the sender of a signal and its job agree"
	promiseStepCost   = "a tenant pays what its steps used, and the declared cost of those that were cut off"
)

// A pipelinePlan holds the random choices for one job.
type pipelinePlan struct {
	kind    string
	start   time.Duration
	timeout time.Duration
	sendAt  [Agents]time.Duration // when each agent's sender begins, after the publish
	linger  time.Duration         // between looking for the signal and pausing
	ends    []api.Settlement      // how its first runs end; one without a result means the ordinary way
}

// A pipeline is the record of one such job. Its id is also its tenant.
type pipeline struct {
	pipelinePlan
	id       string
	pulls    []span   // of its runs
	outcomes []string // according to its runs and its senders
	charges  int      // the runs that may have been charged for the step
	paid     int
	ended    bool
}

// pipelineRun runs the pipelines. It uses a session only for that session's mutex and findings.
type pipelineRun struct {
	*session
	pipelines []*pipeline
	paused    span // when the kind "mail" was certainly paused
	trace     []*call
}

func drawPipelines(t *rapid.T) []pipelinePlan {
	plans := make([]pipelinePlan, 8)
	for i := range plans {
		p := &plans[i]
		p.kind, p.start = oneOf(t, "mail", "sms", "sms"), time.Duration(i)*millis(t, 50, 300, 700)
		p.timeout, p.linger = oneOf(t, 20*time.Millisecond, 300*time.Millisecond, longDuration, longDuration), millis(t, 0, 30, 300)
		for agent := range Agents {
			p.sendAt[agent] = millis(t, 0, 5, 20, 30, 300, 310, 1500)
			p.ends = append(p.ends, oneOf(t, api.Settlement{}, api.Settlement{}, api.Settlement{Result: api.Nack}, api.Settlement{Result: api.Snooze, Delay: "0s", Pause: api.PauseStopping}))
		}
	}
	return plans
}

// runPipelines blocks until the jobs have ended or are overdue, and returns the violations.
func (r *run) runPipelines(plans []pipelinePlan) (violations []Violation) {
	if len(plans) == 0 {
		return nil
	}
	s := &pipelineRun{session: &session{run: r}}
	for i, plan := range plans {
		s.pipelines = append(s.pipelines, &pipeline{pipelinePlan: plan, id: fmt.Sprint("p", i)})
	}
	var callers, workers sync.WaitGroup
	done := make(chan struct{})
	for agent := range Agents {
		workers.Go(func() { s.work(agent, done) })
	}
	for _, p := range s.pipelines {
		callers.Go(func() { s.publishAndSignal(p) })
	}
	callers.Go(s.pauseKind)
	callers.Wait()
	for _, p := range s.pipelines {
		s.awaitEnd(p)
	}
	close(done)
	workers.Wait()
	for _, p := range s.pipelines {
		s.findings = append(s.findings, p.check(s.paused)...)
	}
	for _, f := range s.findings {
		o := &oracle{history: &history{calls: s.trace, faults: s.faultsSoFar()}}
		violations = append(violations, Violation{Promise: f.promise, Text: f.text, Trace: o.trace(finding{at: forever})})
	}
	return violations
}

// check returns the promises that the job's record breaks, given when the kind "mail" was paused.
func (p *pipeline) check(paused span) (broken []finding) {
	report := func(isBroken bool, promise string) {
		if isBroken {
			broken = append(broken, finding{promise: promise, text: fmt.Sprintf("%+v", *p)})
		}
	}
	cutOff := p.paid - usedCost
	report(!p.ended, promiseWoken)
	report(len(slices.Compact(slices.Clone(p.outcomes))) > 1, promiseOneOutcome)
	report(p.ended && (cutOff%declaredCost != 0 || cutOff < 0 || cutOff/declaredCost >= p.charges), promiseStepCost)
	report(p.kind == "mail" && slices.ContainsFunc(p.pulls, func(s span) bool { return paused.from < s.from && s.to < paused.to }), promisePause)
	return broken
}

// insist repeats a request until it has a definite answer.
func (s *pipelineRun) insist(req request) (c *call, body []byte) {
	s.retryUntil(req.String()+" gets an answer", func() bool {
		c, body = s.send(req)
		s.locked(func() { s.trace = append(s.trace, c) })
		return c.status != 0 && c.status < http.StatusInternalServerError && c.code != api.Code(api.StatusUnavailable)
	})
	return c, body
}

func (s *pipelineRun) publishAndSignal(p *pipeline) {
	time.Sleep(p.start)
	headers := map[string]string{api.HeaderID: p.id, api.HeaderKey: p.id, api.HeaderKind: p.kind, api.HeaderCost: "0"}
	s.insist(request{method: http.MethodPost, path: pipelinePath + "/messages", headers: headers})
	var senders sync.WaitGroup
	for agent, after := range p.sendAt {
		senders.Go(func() {
			time.Sleep(after)
			value := fmt.Sprint(agent)
			c, _ := s.insist(request{agent: agent, method: http.MethodPost, path: pipelinePath + "/signals/go?key=" + p.id + "&id=" + p.id, body: value})
			if outcome, known := map[int]string{http.StatusCreated: value, http.StatusConflict: noSignal}[c.status]; known {
				s.locked(func() { p.outcomes = append(p.outcomes, outcome) })
			}
		})
	}
	senders.Wait()
}

func (s *pipelineRun) pauseKind() {
	tell := func(action string) {
		for agent := range Agents {
			s.insist(request{agent: agent, pinned: true, admin: true, method: http.MethodPost, path: pipelinePath + "/kinds/mail/" + action})
		}
	}
	time.Sleep(s.pipelines[1].start)
	tell("pause")
	s.paused.from = s.now() + time.Second
	time.Sleep(2 * time.Second)
	s.paused.to = s.now()
	tell("resume")
}

// awaitEnd wakes the job from its backoffs until it has ended, and then reads what its tenant has paid.
func (s *pipelineRun) awaitEnd(p *pipeline) {
	p.ended = s.await(func() bool {
		s.insist(request{admin: true, method: http.MethodPost, path: pipelinePath + "/wake", body: `{"all":true}`})
		c, body := s.insist(request{method: http.MethodGet, path: pipelinePath + "/jobs?key=" + p.id})
		list, ok := decode[api.JobList](c, body)
		return ok && len(list.Jobs) == 0
	})
	tenant, _ := decode[api.Tenant](s.insist(request{admin: true, method: http.MethodGet, path: pipelinePath + "/keys/" + p.id}))
	for _, b := range tenant.Budgets {
		p.paid = int(b.Most - b.Left)
	}
}

func (s *pipelineRun) work(agent int, done <-chan struct{}) {
	var runs sync.WaitGroup
	defer runs.Wait()
	for {
		c, body := s.send(request{agent: agent, method: http.MethodPost, path: "/v1/capsules/pipelines/pull?max=4&wait=300ms&lease=5s"})
		for _, d := range decodeLines[api.Delivery](c, body) {
			runs.Go(func() { s.runJob(c, d) })
		}
		select {
		case <-done:
			return
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// runJob works like a client's handler. It gives up when a call says that the delivery is over.
func (s *pipelineRun) runJob(pull *call, d api.Delivery) {
	p := s.pipelines[slices.IndexFunc(s.pipelines, func(p *pipeline) bool { return p.id == d.ID })]
	var end api.Settlement
	s.locked(func() {
		if run := len(p.pulls); run < len(p.ends) {
			end = p.ends[run]
		}
		p.pulls, s.trace = append(p.pulls, pull.span), append(s.trace, pull)
	})
	ask := func(method, path, body string) (*call, []byte) {
		return s.insist(request{agent: pull.agent, method: method, path: "/v1/messages/" + d.Token + path, body: body})
	}
	c, steps := ask(http.MethodGet, "/steps", "")
	if c.outcome == confirmed && len(steps) == 0 {
		s.locked(func() { p.charges++ })
		if c, _ = ask(http.MethodPost, fmt.Sprint("/steps/a/charge?cost=", declaredCost), ""); c.outcome == confirmed {
			time.Sleep(p.linger / 3)
			c, _ = ask(http.MethodPut, fmt.Sprint("/steps/a?cost=", usedCost), "1")
		}
	}
	if c.outcome != confirmed {
		return
	}
	wait, ok := decode[api.SignalWait](ask(http.MethodPost, fmt.Sprint("/signals/go/wait?timeout=", p.timeout), ""))
	if !ok {
		return
	}
	time.Sleep(p.linger)
	switch {
	case end.Result != "":
	case wait.Until.IsZero():
		end.Result = api.Ack
	default:
		end = api.Settlement{Result: api.Snooze, Pause: api.PauseSignal, Delay: max(time.Until(wait.Until), 0).String()}
	}
	end.Token = d.Token
	settled, _ := decode[api.SettleResponse](s.insist(request{agent: pull.agent, method: http.MethodPost, path: "/v1/settle", body: encode([]api.Settlement{end})}))
	// A run that had lost its job can have read after another run had ended it and deleted its steps.
	if wait.Until.IsZero() && len(settled.Results) == 1 && settled.Results[0].Status == api.StatusOK {
		s.locked(func() { p.outcomes = append(p.outcomes, cmp.Or(string(wait.Value), noSignal)) })
	}
}
