package checker

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// This file has the publishers, the operator and the workers of the pipelines.

// insist repeats a request until it has a definite answer.
func (s *pipelineRun) insist(req request) (c *call, body []byte) {
	s.retryUntil(req.String()+" gets an answer", func() bool {
		c, body = s.send(req)
		s.record(c, func(*history) {})
		return c.status != 0 && c.status < http.StatusInternalServerError && c.code != api.Code(api.StatusUnavailable)
	})
	return c, body
}

// begin publishes and signals the jobs, while the kind "mail" is paused for a time.
func (s *pipelineRun) begin() {
	var callers sync.WaitGroup
	for _, p := range s.jobs {
		callers.Go(func() { s.publishAndSignal(p) })
	}
	time.Sleep(s.jobs[1].start)
	s.pause(selector{kind: "mail"})
	s.mailPaused.from = s.now() + kindPauseLag
	callers.Wait()
	s.explainWaits(0, func() {}) // the workers always have free slots
	s.mailPaused.to = s.now()
	s.resumeAll()
}

func (s *pipelineRun) publishAndSignal(p *pipeline) {
	time.Sleep(p.start)
	headers := map[string]string{api.HeaderID: p.id, api.HeaderKey: p.key, api.HeaderKind: p.kind, api.HeaderLock: p.lock,
		api.HeaderCost: "0", api.HeaderTimeout: "5s"}
	if p.isRetry {
		headers[api.HeaderDelay], headers["Fairlead-Header-X-Fairlead-Retry"] = longDuration.String(), "1"
	}
	s.insist(request{method: http.MethodPost, path: s.path("/messages"), headers: headers, body: strings.Repeat(".", p.payloadBytes)})
	var senders sync.WaitGroup
	for agent, after := range p.sendAt {
		senders.Go(func() {
			time.Sleep(after)
			s.signal(agent, p)
		})
	}
	senders.Wait()
}

func (s *pipelineRun) signal(agent int, p *pipeline) {
	if !s.queue.steps || p.isRetry {
		return
	}
	value := fmt.Sprint(agent)
	c, _ := s.insist(request{agent: agent, method: http.MethodPost, path: s.path("/signals/go?key=" + p.key + "&id=" + p.id), body: value})
	s.locked(func() {
		p.signalled = p.signalled || c.code != api.CodeQueueFull
		if outcome, known := map[int]string{http.StatusCreated: value, http.StatusConflict: noSignal}[c.status]; known {
			p.outcomes = append(p.outcomes, outcome)
		}
	})
}

// finish wakes the jobs from their backoffs, and repeats the signals that found no room, for as long as jobs end.
func (s *pipelineRun) finish() {
	left := slices.Clone(s.jobs)
	someEnded := func() bool {
		s.wake(0)
		for _, p := range filter(left, func(p *pipeline) bool { return !p.signalled }) {
			s.signal(0, p)
		}
		before := len(left)
		left = slices.DeleteFunc(left, s.hasEnded)
		return len(left) < before
	}
	for progress := true; progress && len(left) > 0; {
		progress = s.await(someEnded)
	}
	for _, p := range s.jobs {
		if slices.Contains(left, p) {
			// If a woken job was running during the leader's last look for room, only the next look brings the warning back.
			p.stuck = !s.await(s.namesSmallSize)
		} else if s.queue.plans && p.key == p.id {
			s.readPayment(p)
		}
	}
}

func (s *pipelineRun) hasEnded(p *pipeline) bool {
	r := s.lookUp(0, selector{key: &p.key, id: p.id}, 0)
	return r.outcome == confirmed && !slices.ContainsFunc(r.jobs, func(j api.Job) bool { return !j.State.Ended() })
}

// namesSmallSize reports whether the queue's status tells the operator to raise the size of a store that a pipeline can fill.
func (s *pipelineRun) namesSmallSize() bool {
	status, _ := decode[api.QueueStatus](s.insist(request{method: http.MethodGet, path: s.path("")}))
	says := fmt.Sprint(status.Problems, status.Warnings, status.HeldBack)
	return strings.Contains(says, "step_bytes") || strings.Contains(says, "dead_letter_bytes") && (!s.queue.deadRing || s.queue.keepsYoung)
}

func (s *pipelineRun) readPayment(p *pipeline) {
	tenant, _ := decode[api.Tenant](s.insist(request{admin: true, method: http.MethodGet, path: s.path("/keys/" + p.key)}))
	s.locked(func() { p.metered = p.hasStep })
	for _, b := range filter(tenant.Budgets, isCostBudget) {
		p.paid = int(b.Most - b.Left)
	}
}

// withWorkers runs a worker at each agent until the function has returned.
func (s *pipelineRun) withWorkers(do func()) {
	var workers sync.WaitGroup
	done := make(chan struct{})
	for agent := range Agents {
		workers.Go(func() { s.work(agent, done) })
	}
	do()
	close(done)
	workers.Wait()
}

func (s *pipelineRun) work(agent int, done <-chan struct{}) {
	var runs sync.WaitGroup
	defer runs.Wait()
	for {
		c, body := s.send(request{agent: agent, method: http.MethodPost, path: "/v1/capsules/" + s.queue.name + "/pull?max=4&wait=300ms&lease=5s"})
		for _, d := range decodeLines[api.Delivery](c, body) {
			runs.Go(func() { s.handle(c, d) })
		}
		select {
		case <-done:
			return
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// handle works like a client's handler.
func (s *pipelineRun) handle(pull *call, d api.Delivery) {
	i := slices.IndexFunc(s.jobs, func(p *pipeline) bool { return p.id == d.ID })
	if i < 0 {
		s.addFinding(finding{promise: promiseFinal, text: fmt.Sprintf("job %d was delivered after the queue had been emptied", d.Seq)})
		return
	}
	p := s.jobs[i]
	var end api.Settlement
	s.record(pull, func(*history) {
		if run := len(p.pulls); run < len(p.ends) {
			end = p.ends[run]
		}
		p.pulls = append(p.pulls, pull.span)
	})
	wait, ok := api.SignalWait{}, true
	if s.queue.steps {
		wait, ok = s.runSteps(p, pull.agent, d.Token)
	}
	time.Sleep(p.linger)
	switch {
	case !ok:
		end = api.Settlement{Result: api.Nack, Delay: longDuration.String()}
	case end.Result != "":
	case wait.Until.IsZero():
		if end.Result = p.result; p.isRetry {
			end.Cause = api.CauseError
		}
	default:
		end = api.Settlement{Result: api.Snooze, Pause: api.PauseSignal, Delay: max(time.Until(wait.Until), 0).String()}
	}
	end.Token = d.Token
	settled, _ := decode[api.SettleResponse](s.insist(request{agent: pull.agent, method: http.MethodPost, path: "/v1/settle", body: encode([]api.Settlement{end})}))
	// A run that had lost its job can have read after another run had ended it and deleted its steps.
	if ok && wait.Until.IsZero() && len(settled.Results) == 1 && settled.Results[0].Status == api.StatusOK {
		s.locked(func() { p.outcomes = append(p.outcomes, cmp.Or(string(wait.Value), noSignal)) })
	}
}

// runSteps pays for the job's step and stores it, unless it is stored, and looks for the signal. It reports whether all
// calls succeeded.
func (s *pipelineRun) runSteps(p *pipeline, agent int, token string) (api.SignalWait, bool) {
	ask := func(method, path, body string) (*call, []byte) {
		return s.insist(request{agent: agent, method: method, path: "/v1/messages/" + token + path, body: body})
	}
	c, steps := ask(http.MethodGet, "/steps", "")
	if c.outcome == confirmed && len(steps) == 0 {
		s.locked(func() { p.charges++ })
		if c, _ = ask(http.MethodPost, fmt.Sprint("/steps/a/charge?cost=", declaredCost), ""); c.outcome == confirmed {
			time.Sleep(p.linger / 3)
			c, _ = ask(http.MethodPut, fmt.Sprint("/steps/a?cost=", usedCost), strconv.Quote(strings.Repeat(".", p.stepBytes)))
		}
	}
	if c.outcome != confirmed {
		return api.SignalWait{}, false
	}
	s.locked(func() { p.hasStep = true })
	return decode[api.SignalWait](ask(http.MethodPost, fmt.Sprint("/signals/go/wait?timeout=", p.timeout), ""))
}
