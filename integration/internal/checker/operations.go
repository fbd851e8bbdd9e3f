package checker

import (
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
)

// An action is an operation whose random arguments have all been chosen. The jobs are not known until the action runs,
// so the action selects a job by age, where 0 is the newest. It does nothing if there is no suitable job.
type action func(*session)

// An operation is a kind of call that a script can make, such as a publish or a cancel. Its draw function generates an
// action with random arguments.
type operation struct {
	name   string
	weight int
	always bool // every script can draw this operation

	draw func(*rapid.T, *messageStyle) action
}

var operations = []operation{
	{name: "publish", weight: 10, always: true, draw: drawPublish},
	{name: "batch", weight: 3, draw: drawBatch},
	{name: "emit", weight: 5, draw: drawEmit},
	{name: "set a schedule", weight: 2, draw: drawSetSchedule},
	{name: "delete a schedule", weight: 1, draw: drawDeleteSchedule},
	{name: "await a tick", weight: 2, draw: drawAwaitTick},
	{name: "pause a schedule", weight: 1, draw: drawPauseSchedule},
	{name: "pull", weight: 4, always: true, draw: drawPull},
	{name: "settle", weight: 5, always: true, draw: drawSettle},
	{name: "pull and settle", weight: 5, always: true, draw: drawWork},
	{name: "ack with the next pull", weight: 4, always: true, draw: drawCycle},
	prefetchOperation,
	{name: "run a job with steps", weight: 6, draw: drawResumableRun},
	{name: "store or read steps", weight: 3, draw: drawStepCall},
	{name: "ack again", weight: 2, draw: drawAckAgain},
	{name: "cancel", weight: 3, draw: drawCancel},
	{name: "purge", weight: 1, draw: drawPurge},
	{name: "pause or resume", weight: 1, draw: drawPause},
	{name: "pause a kind", weight: 2, draw: drawPauseKind},
	{name: "wake", weight: 1, draw: drawWake},
	{name: "ask why jobs wait", weight: 1, always: true, draw: drawExplain},
	{name: "end a snooze", weight: 1, draw: drawResume},
	{name: "assign a plan", weight: 1, draw: drawAssign},
	{name: "erase a tenant", weight: 1, draw: drawErase},
	{name: "crash", weight: 2, draw: drawCrash},
	{name: "retry a dead letter", weight: 2, draw: drawRetry},
	{name: "rerun a job", weight: 2, draw: drawRerun},
	{name: "look up", weight: 3, draw: drawLookup},
	{name: "list", weight: 1, draw: drawList},
	{name: "count", weight: 1, draw: drawCount},
	{name: "read a plan", weight: 1, draw: drawPlanRead},
}

func drawAgent(t *rapid.T) int { return oneOf(t, 0, 1) }

func drawAge(t *rapid.T) int { return oneOf(t, 0, 0, 0, 1, 1, 2, 3, 5, 8) }

func drawPublish(t *rapid.T, st *messageStyle) action {
	agent, m := drawAgent(t), st.drawMessage(t)
	return func(s *session) { s.publish(agent, m) }
}

func drawBatch(t *rapid.T, st *messageStyle) action {
	agent, messages := drawAgent(t), make([]message, oneOf(t, 1, 2, 3, 5))
	for i := range messages {
		messages[i] = st.drawMessage(t)
	}
	return func(s *session) { s.publishBatch(agent, messages) }
}

func drawPull(t *rapid.T, _ *messageStyle) action {
	agent, maxJobs, wait := drawAgent(t), oneOf(t, 1, 1, 2, 5), millis(t, 0, 0, 0, 100)
	lease := oneOf(t, longDuration, longDuration, longDuration, longDuration, 200*time.Millisecond)
	return func(s *session) { s.pull(agent, maxJobs, wait, lease) }
}

func drawIntent(t *rapid.T) intent {
	in := intent{result: oneOf(t, api.Ack, api.Ack, api.Ack, api.Ack, api.Nack, api.Nack, api.Nack, api.Reject, api.Snooze, api.Extend)}
	switch in.result {
	case api.Ack:
		in.output = !oneIn(t, 4)
	case api.Nack:
		in.delayed = !oneIn(t, 3)
		in.delay = millis(t, 0, 100, 500)
		in.outlastTTL = oneIn(t, 2)
	case api.Snooze:
		in.delayed, in.delay, in.scope = true, millis(t, 100, 500), oneOf(t, "", "", api.ScopeKey, api.ScopeQueue)
		in.outlastTTL = in.scope == "" && oneIn(t, 2)
	}
	return in
}

func drawSettle(t *rapid.T, _ *messageStyle) action {
	agentOffset, age, in := oneOf(t, 0, 0, 1), drawAge(t), drawIntent(t)
	return func(s *session) {
		in := in
		if in.result == api.Nack && !in.delayed && in.delay == 0 && !s.queue.forRelease { // as a worker returns a prefetched job
			in = intent{result: api.Unstarted}
		}
		if d := s.claimDelivery(age, in); d != nil {
			s.settle((d.pull.agent+agentOffset)%Agents, d, in)
		}
	}
}

func drawWork(t *rapid.T, st *messageStyle) action {
	pull, settle := drawPull(t, st), drawSettle(t, st)
	return func(s *session) {
		pull(s)
		settle(s)
	}
}

// drawCycle generates a worker's cycle. Sometimes its journal record is refused, or the record's confirmation is lost.
// Or the leader dies after only one of its two writes, to the journal and to the history.
func drawCycle(t *rapid.T, st *messageStyle) action {
	pull, age, maxJobs := drawPull(t, st), drawAge(t), oneOf(t, 1, 2, 5)
	recordFails, lost := oneIn(t, 10), oneIn(t, 2)
	leaderDies := st.queue.history && oneIn(t, 8)
	return func(s *session) {
		pull(s)
		d := s.claimDelivery(age, intent{result: api.Ack})
		cycle := func() { s.ackAndPull(d, maxJobs) }
		switch {
		case d == nil:
		case leaderDies && s.fleet.Virtual():
			victim := s.findLeader()
			s.recordFault(agentKilled, victim, func() { s.fleet.KillBetweenWrites(s.queue.name, victim, lost, cycle) })
		case recordFails:
			s.recordFault(recordFailed, 0, func() { s.fleet.FailRecord(s.queue.name, lost, cycle) })
		default:
			cycle()
		}
	}
}

func drawAckAgain(t *rapid.T, _ *messageStyle) action {
	agent, age := drawAgent(t), drawAge(t)
	return func(s *session) {
		if d := s.pickSettled(age, func(_ *delivery, result api.Result) bool { return result == api.Ack }); d != nil {
			s.settle(agent, d, intent{result: api.Ack, output: true})
		}
	}
}

func drawCancel(t *rapid.T, _ *messageStyle) action {
	agent, age := drawAgent(t), drawAge(t)
	by, asApp := oneOf(t, byID, byID, byID, byIDInAllKeys, byName, byName, byKey), oneIn(t, 3)
	return func(s *session) {
		if target, ok := s.pickTarget(age, by); ok {
			s.cancel(agent, target, asApp)
		}
	}
}

func drawPurge(t *rapid.T, st *messageStyle) action {
	agent, target := drawAgent(t), drawTenants(t, st)
	return func(s *session) { s.purge(agent, target) }
}

func drawPause(t *rapid.T, st *messageStyle) action {
	target, paused := drawTenants(t, st), oneIn(t, 2)
	return func(s *session) {
		s.resumeAll()
		if paused {
			s.pause(target)
		}
	}
}

func drawPauseKind(t *rapid.T, _ *messageStyle) action {
	target := selector{kind: oneOf(t, "mail", "sync")}
	return func(s *session) {
		s.resumeAll()
		s.pause(target)
	}
}

func drawWake(t *rapid.T, _ *messageStyle) action {
	agent := drawAgent(t)
	return func(s *session) { s.wake(agent) }
}

func drawExplain(t *rapid.T, _ *messageStyle) action {
	agent := drawAgent(t)
	return func(s *session) {
		s.explainWaits(agent, func() { s.pull(agent, 100, 0, longDuration) })
	}
}

func drawResume(t *rapid.T, st *messageStyle) action {
	target := drawTenants(t, st)
	return func(s *session) { s.resume(target) }
}

func drawAssign(t *rapid.T, st *messageStyle) action {
	key, plan := oneOf(t, st.keys...), oneOf(t, "", "free", "premium")
	return func(s *session) { s.assign(key, plan) }
}

func drawErase(t *rapid.T, st *messageStyle) action {
	agent, key := drawAgent(t), oneOf(t, st.keys...)
	return func(s *session) { s.erase(agent, key) }
}

func drawCrash(t *rapid.T, _ *messageStyle) action {
	agent, maxJobs, announce := drawAgent(t), oneOf(t, 1, 2, 5), oneIn(t, 2)
	return func(s *session) { s.crashWorker(agent, maxJobs, announce) }
}

// drawTenants returns a selector for either one random tenant or all tenants.
func drawTenants(t *rapid.T, st *messageStyle) selector {
	if oneIn(t, 2) {
		return selector{}
	}
	return selector{key: new(oneOf(t, st.keys...))}
}

func drawRetry(t *rapid.T, _ *messageStyle) action {
	agent, age := drawAgent(t), drawAge(t)
	return func(s *session) {
		if d := s.pickSettled(age, (*delivery).isFatal); d != nil {
			// Each dead letter is always retried in the same way. After an unknown outcome, the rules could otherwise
			// not tell which retry has created the job.
			s.retry(agent, d.Seq, s.queue.steps && d.Seq%3 == 0)
		}
	}
}

func drawLookup(t *rapid.T, _ *messageStyle) action {
	agent, age, by := drawAgent(t), drawAge(t), oneOf(t, byID, byIDInAllKeys, byName)
	wait := oneOf(t, 0, 0, 0, 50*time.Millisecond, longWait)
	return func(s *session) {
		target, ok := s.pickTarget(age, by)
		switch {
		case !ok || !target.isLookup():
		case wait == longWait:
			s.waiters.Go(func() { s.lookUp(agent, target, wait) })
		default:
			s.lookUp(agent, target, wait)
		}
	}
}

func drawList(t *rapid.T, st *messageStyle) action {
	agent, target := drawAgent(t), drawTenants(t, st)
	state, letters := oneOf(t, append(api.JobStates(), "", "", "", "")...), oneIn(t, 5)
	return func(s *session) {
		if letters {
			s.listDead(agent)
		} else {
			s.list(agent, target, state)
		}
	}
}

func drawCount(t *rapid.T, _ *messageStyle) action {
	agent := drawAgent(t)
	return func(s *session) { s.compareCounts(agent) }
}

func drawPlanRead(t *rapid.T, st *messageStyle) action {
	agent, key, profile := drawAgent(t), oneOf(t, st.keys...), oneIn(t, 2)
	return func(s *session) { s.readPlan(agent, key, profile) }
}
