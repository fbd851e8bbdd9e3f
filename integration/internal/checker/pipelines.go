package checker

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

// After its script, each random queue runs a few pipelines. In a queue with steps, each pays for a step and then waits for a
// signal, while two senders race with its timeout, its pauses and its retries. Meanwhile an operator pauses a kind, and
// faults happen. Every backoff lasts an hour, so only a wake ends it. Large pipelines fill the queue's stores, which can
// then drop records. That is why the pipelines have a history of their own, and only the rules in this file.
const (
	pipelinesInQueue       = 10
	largePipeline          = 120 << 10 // ten of these exceed the smallest store
	declaredCost, usedCost = 100, 7
	// noSignal is the outcome of a wait that has timed out.
	noSignal = "timed out"
)

// These are the promises that only the pipelines check.
const (
	promiseDrains     = "everything drains, unless the status names a size that is too small"
	promiseOneOutcome = "the sender of a signal and its job agree"
	promiseStepCost   = "a tenant pays what its steps used, and the declared cost of those that were cut off"
)

// A pipelinePlan holds the random choices for one job.
type pipelinePlan struct {
	id, key, kind, lock     string
	payloadBytes, stepBytes int
	start                   time.Duration
	timeout                 time.Duration
	sendAt                  [Agents]time.Duration // when each agent's sender begins, after the publish
	linger                  time.Duration         // between looking for the signal and pausing
	ends                    []api.Settlement      // how its first runs end; one without a result means the ordinary way
	result                  api.Result            // how it ends in the ordinary way
	// isRetry publishes the job as a framework's retry, whose delay only a wake ends. It then ends with the cause "error".
	isRetry bool
}

// A pipeline is the record of one such job.
type pipeline struct {
	pipelinePlan
	pulls     []span   // of its runs
	outcomes  []string // according to its runs and its senders
	signalled bool     // a sender has got an answer that ends the job's wait
	charges   int      // the runs that may have been charged for the step
	hasStep   bool     // a run has seen that the step is stored
	metered   bool     // paid is known, and the tenant has no other job
	paid      int
	stuck     bool
}

// pipelineRun runs the pipelines of one queue.
type pipelineRun struct {
	*session
	jobs       []*pipeline
	mailPaused span // when the kind "mail" was certainly paused
}

func drawPipelines(t *rapid.T, queue definition) []pipelinePlan {
	plans := make([]pipelinePlan, pipelinesInQueue)
	payloadBytes, stepBytes := oneOf(t, 0, 0, largePipeline), oneOf(t, 0, largePipeline)
	if queue.maxBytes > 0 {
		payloadBytes = 0
	}
	oneTenant, dieOneIn := oneIn(t, 3), oneOf(t, 0, 1, 4)
	backOff := api.Settlement{Result: api.Nack, Delay: longDuration.String()}
	unknownKind := api.Settlement{Result: api.Nack, Cause: api.CauseUnknownKind}
	stopping := api.Settlement{Result: api.Snooze, Delay: "0s", Pause: api.PauseStopping}
	for i := range plans {
		id := fmt.Sprint("p", i)
		p := pipelinePlan{id: id, key: id, payloadBytes: payloadBytes, stepBytes: stepBytes, result: api.Ack}
		if oneTenant {
			p.key = "pipelines"
		}
		if oneIn(t, dieOneIn) {
			p.result = api.Reject
		}
		if !queue.ordered {
			p.lock = oneOf(t, "", "", "", "account")
		}
		p.kind, p.start = oneOf(t, "mail", "sms", "sms"), time.Duration(i)*millis(t, 20, 100, 300)
		p.timeout, p.linger = oneOf(t, 20*time.Millisecond, 300*time.Millisecond, longDuration, longDuration), millis(t, 0, 30, 300)
		for agent := range Agents {
			p.sendAt[agent] = millis(t, 0, 5, 20, 30, 300, 310, 1500)
			p.ends = append(p.ends, oneOf(t, api.Settlement{}, api.Settlement{}, backOff, unknownKind, stopping))
		}
		if p.isRetry = !queue.ordered && oneIn(t, 10); p.isRetry {
			p.timeout = 20 * time.Millisecond // nobody signals it
		}
		plans[i] = p
	}
	return plans
}

// runPipelines blocks until the jobs of all queues have ended or are overdue, and returns the violations by queue.
func (r *run) runPipelines(plan Plan) map[string][]Violation {
	var queues []*pipelineRun
	for _, script := range filter(plan.scripts, func(s script) bool { return len(s.pipelines) > 0 }) {
		s := &pipelineRun{session: &session{run: r, script: script, history: history{queue: script.queue}}}
		for _, p := range script.pipelines {
			s.jobs = append(s.jobs, &pipeline{pipelinePlan: p})
		}
		queues = append(queues, s)
	}
	var all sync.WaitGroup
	for _, s := range queues {
		all.Go(func() { s.withWorkers(s.begin) })
	}
	for i, kind := range plan.pipelineFaults {
		time.Sleep(700 * time.Millisecond)
		r.inject(kind, i%Agents)
	}
	all.Wait()
	if plan.restores && !r.fleet.Virtual() {
		r.recordFault(backupRestored, 0, r.fleet.Restore)
	}
	for _, s := range queues {
		all.Go(func() {
			s.withWorkers(s.finish)
			s.countTurns()
			s.hang()
		})
	}
	all.Wait()
	violations := map[string][]Violation{}
	for _, s := range queues {
		violations[s.queue.name] = s.violations()
	}
	return violations
}

func (s *pipelineRun) violations() (violations []Violation) {
	for _, p := range s.jobs {
		s.findings = append(s.findings, p.check(s.mailPaused)...)
	}
	s.history.faults = s.faultsSoFar()
	o := &oracle{history: &s.history}
	for _, f := range slices.CompactFunc(s.findings, func(a, b finding) bool { return a.promise == b.promise }) {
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
	report(p.stuck, promiseDrains)
	report(len(slices.Compact(slices.Clone(p.outcomes))) > 1, promiseOneOutcome)
	report(p.metered && (cutOff%declaredCost != 0 || cutOff < 0 || cutOff/declaredCost >= p.charges), promiseStepCost)
	report(p.kind == "mail" && slices.ContainsFunc(p.pulls, func(s span) bool { return paused.from < s.from && s.to < paused.to }), promisePause)
	return broken
}
