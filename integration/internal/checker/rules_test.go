package checker

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Each case builds two histories that differ in one detail. The legal history must pass all rules, and the other must
// violate exactly the given promise.
var ruleCases = []struct {
	name, promise string
	build         func(s *historyBuilder, legal bool)
}{
	{"a refusal for want of room", promiseAnswers, func(s *historyBuilder, legal bool) {
		s.queue.maxMessages = either(legal, 1, 0)
		s.publish(message{}).fail(api.CodeQueueFull)
	}},
	{"a job runs after an error", promiseStored, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		p.fail(either(legal, api.CodeOutcomeUnknown, api.CodeBroker))
		s.deliver(p, 1)
	}},
	{"a delayed job enters twice", promiseStored, func(s *historyBuilder, legal bool) {
		p := s.publish(message{delay: time.Millisecond})
		s.finish(p, api.Nack)
		s.deliver(p, 2).Seq += either[uint64](legal, 0, 1)
	}},
	{"a retry loses a step", promiseStepsKept, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		first := s.deliver(p, 1)
		s.step(first, "1", "1")
		s.settle(first, intent{result: api.Nack}, api.StatusOK)
		s.step(s.deliver(p, 2), "2", either(legal, "1", "2"))
	}},
	{"a retried dead letter loses a step", promiseStepsKept, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		first := s.deliver(p, 1)
		s.step(first, "1", "1")
		s.settle(first, intent{result: api.Reject}, api.StatusOK)
		r := s.retry(p)
		second := s.deliver(p, 1)
		r.restart, second.Seq = legal, r.seq
		s.step(second, "2", "2")
	}},
	{"a job gets the step of another", promiseOwnSteps, func(s *historyBuilder, legal bool) {
		s.step(s.deliver(s.publish(message{}), 1), "1", "1")
		s.step(s.deliver(s.publish(message{}), 1), "2", either(legal, "2", "1"))
	}},
	{"a step is stored after a settlement", promiseStepsEnd, func(s *historyBuilder, legal bool) {
		s.step(s.finish(s.publish(message{}), either(legal, api.Extend, api.Nack)), "1", "1")
	}},
	{"a lock ends with a backoff", promiseLock, func(s *historyBuilder, legal bool) {
		s.finish(s.publish(message{key: "a", lock: "doc"}), either(legal, api.Ack, api.Nack))
		s.deliver(s.publish(message{key: "b", lock: "doc"}), 1)
	}},
	{"a lock has one holder too many", promiseLock, func(s *historyBuilder, legal bool) {
		s.deliver(s.publish(message{lock: "doc", limit: 2}), 1)
		s.deliver(s.publish(message{lock: "doc", limit: either(legal, 2, 0)}), 1)
	}},
	{"a job overtakes one of its lock", promiseOrder, func(s *historyBuilder, legal bool) {
		s.publish(message{lock: "doc"})
		s.deliver(s.publish(message{lock: either(legal, "other", "doc"), limit: 2}), 1)
	}},
	{"an event runs twice", promiseStored, func(s *historyBuilder, legal bool) {
		p := s.emit(message{})
		s.finish(p, api.Nack)
		s.deliver(p, 2).Seq += either[uint64](legal, 0, 1)
	}},
	{"an event overtakes another", promiseOrder, func(s *historyBuilder, legal bool) {
		first, second := s.emit(message{key: "a"}), s.emit(message{key: "b"})
		s.deliver(first, 1).Seq += either[uint64](legal, 0, 2)
		s.deliver(second, 1)
	}},
	{"an event is dropped for another topic", promiseDuplicate, func(s *historyBuilder, legal bool) {
		s.emit(message{id: "a", kind: "created"})
		s.emit(message{id: "a", kind: either(legal, "created", "paid")}).duplicate = true
	}},
	{"an event repeats an id", promiseIDOnce, func(s *historyBuilder, legal bool) {
		s.emit(message{id: "a"})
		s.sleep(either(legal, eventWindow, eventWindow/2))
		s.emit(message{id: "a"})
	}},
	{"a deleted schedule ticks", promiseStored, func(s *historyBuilder, legal bool) {
		put := s.schedule(http.MethodPut, plainSchedule)
		s.sleep(either(legal, tickInterval, 0))
		s.schedule(http.MethodDelete, plainSchedule)
		s.deliverTick(put, 1)
	}},
	{"a tick has an old payload", promiseStored, func(s *historyBuilder, legal bool) {
		old, current := s.schedule(http.MethodPut, plainSchedule), s.schedule(http.MethodPut, plainSchedule)
		s.deliverTick(either(legal, current, old), 1)
	}},
	{"a failover doubles a tick", promiseTickOnce, func(s *historyBuilder, legal bool) {
		put := s.schedule(http.MethodPut, plainSchedule)
		s.deliverTick(put, 1)
		s.fault(agentKilled)
		s.deliverTick(put, either(legal, 2, 1))
	}},
	{"ticks overlap", promiseSkipped, func(s *historyBuilder, legal bool) {
		put := s.schedule(http.MethodPut, either(legal, plainSchedule, soloSchedule))
		s.deliverTick(put, 1)
		s.deliverTick(put, 2)
	}},
	{"a paused schedule ticks", promiseSchedulePause, func(s *historyBuilder, legal bool) {
		put := s.schedule(http.MethodPut, plainSchedule)
		s.schedulePauses = append(s.schedulePauses, &schedulePause{call: s.call(), scheduleRef: put.scheduleRef, resume: span{4 * tickInterval, 4 * tickInterval}})
		s.deliverTick(put, either(legal, 5, 3))
	}},
	{"a dead job is run again", promiseRerun, func(s *historyBuilder, legal bool) {
		original := s.publish(message{})
		s.finish(original, either(legal, api.Ack, api.Reject))
		s.publish(message{}).rerunOf = original.seq
	}},
	{"a schedule vanishes", promiseSchedule, func(s *historyBuilder, legal bool) {
		s.schedule(http.MethodPut, plainSchedule)
		s.schedule(http.MethodDelete, either(legal, plainSchedule, soloSchedule))
		s.schedule(http.MethodGet, plainSchedule).missing = true
	}},
	{"a due job is late", promisePunctual, func(s *historyBuilder, legal bool) {
		s.virtual, s.queue.punctual = true, true
		s.publish(message{delay: time.Minute})
		s.sleep(time.Minute + either(legal, 0, moverPoll))
		s.pulls = append(s.pulls, &pull{call: s.call()})
	}},
	{"a backoff ends late", promisePunctual, func(s *historyBuilder, legal bool) {
		s.virtual, s.queue.punctual = true, true
		s.settle(s.deliver(s.publish(message{}), 1), intent{result: api.Nack, delayed: true, delay: time.Minute}, api.StatusOK)
		s.sleep(either(legal, time.Minute-20*time.Millisecond, time.Minute))
		s.pulls = append(s.pulls, &pull{call: s.call()})
	}},
	{"a worker is woken late", promiseIdleWorker, func(s *historyBuilder, legal bool) {
		s.virtual = true
		p := s.publish(message{unblocked: true})
		s.sleep(either(legal, wakeTime/2, 2*wakeTime))
		s.deliver(p, 1).pull.from = p.from
	}},
	{"an id outlasts its window", promiseDuplicate, func(s *historyBuilder, legal bool) {
		s.virtual = true
		s.publish(message{id: "a"})
		s.sleep(longWindow + either(legal, 0, windowSweep))
		s.publish(message{id: "a"}).duplicate = true
	}},
	{"a job changes its tenant", promiseIntact, func(s *historyBuilder, legal bool) {
		s.deliver(s.publish(message{key: "a"}), 1).Key = either(legal, "a", "b")
	}},
	{"an acked job is dead", promiseOneEnd, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		s.finish(p, api.Ack)
		s.show(p, either(legal, api.JobDone, api.JobDead))
	}},
	{"a purge comes before the publish", promiseCause, func(s *historyBuilder, legal bool) {
		s.remove(api.JobPurged, 0).outcome = either(legal, unknown, confirmed)
		s.show(s.publish(message{}), api.JobPurged)
	}},
	{"a job vanishes without a history", promiseCause, func(s *historyBuilder, legal bool) {
		s.queue.history = false
		p := s.publish(message{ttl: time.Second})
		s.sleep(either(legal, time.Second, 0))
		s.show(p, "")
	}},
	{"a cancelled job runs", promiseFinal, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		s.remove(api.JobCancelled, 1)
		s.overlapNextCall(legal)
		s.deliver(p, 1)
	}},
	{"a cancel counts a finished job", promiseCancel, func(s *historyBuilder, legal bool) {
		s.finish(s.publish(message{}), api.Ack)
		s.remove(api.JobCancelled, either(legal, 0, 1))
	}},
	{"a cancel denies what it did", promiseCause, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		s.fault(agentKilled)
		s.overlapNextCall(true)
		s.remove(api.JobCancelled, 0).outcome = either(legal, unknown, confirmed)
		s.show(p, api.JobCancelled)
	}},
	{"a handle is unknown too soon", promiseCancel, func(s *historyBuilder, legal bool) {
		p := s.publish(message{delay: either(legal, time.Millisecond, longDuration)})
		cancel := s.remove(api.JobCancelled, 1)
		cancel.target.handle = p.handle
		cancel.fail(api.CodeUnknownHandle)
	}},
	{"a purge counts too few", promiseCancel, func(s *historyBuilder, legal bool) {
		first, second := s.publish(message{}), s.publish(message{})
		s.remove(api.JobPurged, either(legal, 2, 1))
		s.show(first, api.JobPurged)
		s.show(second, api.JobPurged)
	}},
	{"a second ack overwrites", promiseOutput, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		d := s.finish(p, api.Ack)
		s.overlapNextCall(legal)
		s.settle(d, intent{result: api.Ack}, api.StatusOK).sentOutput = "2"
		s.show(p, api.JobDone).jobs[0].Output = []byte("2")
	}},
	{"an old version starts", promiseReplaced, func(s *historyBuilder, legal bool) {
		old := s.publish(message{id: "x"})
		s.publish(message{id: "x", replace: true, delay: longDuration})
		s.overlapNextCall(legal)
		s.deliver(old, 1)
	}},
	{"a unique line ignores an earlier line of its batch", promiseIDOnce, func(s *historyBuilder, legal bool) {
		s.publish(message{id: "x", dedup: api.DedupNone})
		s.nextLine(message{id: either(legal, "y", "x"), dedup: api.DedupUnfinished})
	}},
	{"a version replaces a later line of its batch", promiseCause, func(s *historyBuilder, legal bool) {
		version := message{id: "x", replace: true, delay: longDuration}
		s.publish(version)
		later := s.nextLine(message{id: "x", dedup: api.DedupNone})
		if legal {
			s.publish(version)
		}
		s.show(later, api.JobReplaced)
	}},
	{"a version is spared too soon", promiseReplaced, func(s *historyBuilder, legal bool) {
		old := s.publish(message{id: "x"})
		s.sleep(either(legal, time.Second, time.Second/2))
		s.publish(message{id: "x", replace: true, delay: longDuration, maxWait: time.Second})
		s.deliver(old, 1)
	}},
	{"two versions replace each other", promiseNewest, func(s *historyBuilder, legal bool) {
		first := s.publish(message{id: "x", replace: true, delay: longDuration})
		s.overlapNextCall(true)
		second := s.publish(message{id: "x", replace: true, delay: longDuration})
		s.show(first, either(legal, api.JobDelayed, api.JobReplaced))
		s.show(second, api.JobReplaced)
	}},
	{"a delay outlasts the longest wait", promiseLongestWait, func(s *historyBuilder, legal bool) {
		s.show(s.publish(message{id: "x", replace: true, delay: time.Minute, maxWait: either(legal, longDuration, time.Second)}), api.JobDelayed)
	}},
	{"edits starve a job", promiseLongestWait, func(s *historyBuilder, legal bool) {
		var versions []*publish
		for range 3 {
			versions = append(versions, s.publish(message{id: "x", replace: true, delay: time.Second, maxWait: time.Second}))
			s.sleep(700 * time.Millisecond)
		}
		s.show(versions[0], api.JobReplaced)
		s.show(versions[1], either(legal, api.JobWaiting, api.JobReplaced))
	}},
	{"a version starts the longest wait afresh", promiseLongestWait, func(s *historyBuilder, legal bool) {
		version := message{id: "x", replace: true, delay: time.Minute, maxWait: time.Minute}
		first := s.publish(version)
		s.sleep(time.Second)
		s.show(s.publish(version), api.JobDelayed).jobs[0].NextAt = s.began.Add(first.from + time.Minute + either(legal, 0, time.Second))
		s.show(first, api.JobReplaced)
	}},
	{"a token is stored twice", promiseToken, func(s *historyBuilder, legal bool) {
		s.publish(message{id: "x", dedup: api.DedupNone, once: "1", delay: longDuration})
		s.publish(message{id: "x", dedup: api.DedupNone, once: either(legal, "2", "1")})
	}},
	{"a new token is dropped for its id", promiseToken, func(s *historyBuilder, legal bool) {
		s.publish(message{id: "x", dedup: api.DedupNone, once: "1"})
		s.publish(message{id: "x", dedup: api.DedupNone, once: either(legal, "1", "2")}).duplicate = true
	}},
	{"a reminder is dropped for the id of its order", promiseDuplicate, func(s *historyBuilder, legal bool) {
		s.publish(message{id: "x", dedup: api.DedupWindow})
		s.publish(message{id: "x", delay: longDuration, dedup: either(legal, api.DedupWindow, "")}).duplicate = true
	}},
	{"an order is dropped for the id of its reminder", promiseDuplicate, func(s *historyBuilder, legal bool) {
		s.publish(message{id: "x", delay: longDuration})
		s.publish(message{id: "x", dedup: either(legal, api.DedupUnfinished, "")}).duplicate = true
	}},
	{"an explicit window misses a delayed job", promiseIDOnce, func(s *historyBuilder, legal bool) {
		s.publish(message{id: "x", delay: longDuration})
		s.publish(message{id: "x", dedup: either(legal, "", api.DedupWindow)})
	}},
	{"two delayed jobs have one id", promiseIDOnce, func(s *historyBuilder, legal bool) {
		s.publish(message{id: "x", delay: either(legal, 0, longDuration)})
		s.publish(message{id: "x", delay: longDuration})
	}},
	{"a cancelled job keeps its id", promiseDuplicate, func(s *historyBuilder, legal bool) {
		s.publish(message{id: "x"})
		s.remove(api.JobCancelled, 1)
		s.overlapNextCall(legal)
		s.publish(message{id: "x"}).duplicate = true
	}},
	{"a finished job loses its id", promiseIDOnce, func(s *historyBuilder, legal bool) {
		s.finish(s.publish(message{id: "x"}), api.Ack)
		s.publish(message{id: "x", key: either(legal, "other", "")})
	}},
	{"an id is free before its window has passed", promiseIDOnce, func(s *historyBuilder, legal bool) {
		s.queue.window = shortWindow
		s.publish(message{id: "x"})
		s.sleep(either(legal, shortWindow, shortWindow/2))
		s.publish(message{id: "x"})
	}},
	{"a dead letter comes back twice", promiseRetry, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		s.finish(p, api.Reject)
		s.retry(p)
		if again := s.retry(p); legal {
			again.seq = 0
			again.fail(api.CodeNotFound)
		}
	}},
	{"a replaced dead letter comes back", promiseRetry, func(s *historyBuilder, legal bool) {
		p := s.publish(message{id: "x"})
		s.finish(p, api.Reject)
		s.publish(message{id: "x", replace: true, delay: longDuration})
		s.overlapNextCall(legal)
		s.retry(p)
	}},
	{"a dead letter is refused for the retry of an older version", promiseRetry, func(s *historyBuilder, legal bool) {
		older := s.publish(message{id: "x", replace: true})
		s.finish(older, api.Reject)
		later := s.publish(message{id: "x", dedup: api.DedupNone})
		s.finish(later, api.Reject)
		s.retry(older)
		if r := s.retry(later); !legal {
			r.outcome, r.code, r.seq = refused, api.CodeReplaced, 0
		}
	}},
	{"a delay is cut short", promiseNotEarly, func(s *historyBuilder, legal bool) {
		p := s.publish(message{delay: time.Second})
		s.sleep(either(legal, time.Second, time.Second/2))
		s.deliver(p, 1)
	}},
	{"a backoff is cut short", promiseNotEarly, func(s *historyBuilder, legal bool) {
		s.queue.backoff = time.Second
		p := s.publish(message{})
		s.finish(p, api.Nack)
		s.sleep(either(legal, time.Second, time.Second/2))
		s.deliver(p, 2)
	}},
	{"a snoozed tenant runs", promiseNotEarly, func(s *historyBuilder, legal bool) {
		s.settle(s.deliver(s.publish(message{}), 1), intent{result: api.Snooze, delayed: true, delay: time.Second, scope: either(legal, "", api.ScopeKey)}, api.StatusOK)
		s.deliver(s.publish(message{}), 1)
	}},
	{"a job pays again after a pause", promisePaysOnce, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		s.settle(s.deliver(p, 1), intent{result: api.Snooze, delayed: true, pause: api.PauseStopping}, api.StatusOK)
		s.settle(s.deliver(p, 1), intent{result: api.Ack}, api.StatusOK)
		s.planReads = append(s.planReads, &planRead{call: s.call(), paid: new(either[int64](legal, 1, 2))})
	}},
	{"a job that has slept runs after its TTL", promiseTTL, func(s *historyBuilder, legal bool) {
		p := s.publish(message{ttl: time.Second})
		s.settle(s.deliver(p, 1), intent{result: api.Snooze, delayed: true, pause: either(legal, api.PauseGiveWay, api.PauseSleep)}, api.StatusOK)
		s.sleep(time.Second)
		s.deliver(p, 1)
	}},
	{"an expired job runs", promiseTTL, func(s *historyBuilder, legal bool) {
		p := s.publish(message{ttl: time.Second})
		s.sleep(either(legal, time.Second/2, time.Second))
		s.deliver(p, 1)
	}},
	{"two apps hold a job", promiseOneHolder, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		s.deliver(p, 1)
		s.fault(either(legal, agentStopped, agentKilled))
		s.deliver(p, 2)
	}},
	{"an announced restart takes a job from its app", promiseOneHolder, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		s.deliver(p, 1)
		s.fault(either(legal, agentStopped, agentRestarted))
		s.deliver(p, 2)
	}},
	{"an attempt is skipped", promiseAttempts, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		if legal {
			s.fault(agentKilled)
		}
		s.deliver(p, 2)
	}},
	{"a lookup forgets an attempt", promiseAttempts, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		s.finish(p, api.Ack)
		s.show(p, api.JobDone).jobs[0].Attempt = either(legal, 1, 0)
	}},
	{"an ack waits for a frozen server", promiseInTime, func(s *historyBuilder, legal bool) {
		s.queue.timeout = 2 * time.Second
		ack := s.settle(s.deliver(s.publish(message{}), 1), intent{result: api.Ack}, api.StatusExpired)
		ack.to += freezeDuration
		ack.receivedBy += either(legal, freezeDuration, 0)
	}},
	{"a job runs after it was reported as settled", promiseFinal, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		d := s.deliver(p, 1)
		s.sleep(time.Minute)
		s.settle(d, intent{result: api.Ack}, either(legal, api.StatusExpired, api.StatusAlreadySettled))
		s.deliver(p, 2)
	}},
	{"a tenant outruns its plan", promiseSlots, func(s *historyBuilder, legal bool) {
		s.queue.plans = true
		s.deliver(s.publish(message{plan: either(legal, "premium", "free")}), 1)
		for range 2 {
			s.deliver(s.publish(message{}), 1)
		}
	}},
	{"a full queue accepts a job", promiseSize, func(s *historyBuilder, legal bool) {
		s.queue.maxMessages = 1
		if first := s.publish(message{}); legal {
			s.finish(first, api.Ack)
		}
		s.publish(message{})
	}},
	{"a delayed job can never fit", promiseSize, func(s *historyBuilder, legal bool) {
		s.queue.maxBytes = 100
		s.publish(message{delay: longDuration, padding: either(legal, 10, 101)})
	}},
	{"a job overtakes a failed one", promiseOrder, func(s *historyBuilder, legal bool) {
		s.queue.ordered = !legal
		s.finish(s.publish(message{}), api.Nack)
		s.deliver(s.publish(message{}), 1)
	}},
	{"a job overtakes a waiting one", promiseOrder, func(s *historyBuilder, legal bool) {
		s.publish(message{key: either(legal, "other", "")})
		s.deliver(s.publish(message{}), 1)
	}},
	{"a low level goes first", promiseLevels, func(s *historyBuilder, legal bool) {
		s.show(s.publish(message{level: either(legal, 2, 0)}), api.JobWaiting)
		s.deliver(s.publish(message{level: 1}), 1)
	}},
	{"a tenant's resume ends the queue's snooze", promiseNotEarly, func(s *historyBuilder, legal bool) {
		s.settle(s.deliver(s.publish(message{key: "a"}), 1), intent{result: api.Snooze, delayed: true, delay: time.Second, scope: api.ScopeQueue}, api.StatusOK)
		s.resumes = append(s.resumes, &control{s.call(), selector{key: either(legal, nil, new("b"))}})
		s.deliver(s.publish(message{key: "b"}), 1)
	}},
	{"an erased job is shown", promiseErased, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		s.finish(p, api.Ack)
		s.erasures = append(s.erasures, &control{call: s.call()})
		s.show(p, either(legal, "", api.JobDone))
	}},
	{"an announced stop costs an attempt", promiseExcused, func(s *historyBuilder, legal bool) {
		s.queue.maxAttempts = 3
		p := s.publish(message{})
		first := s.deliver(p, 1).pull
		first.lostAt, first.announced = s.now, true
		s.deliver(p, 2).MaxAttempts = either(legal, 4, 3)
	}},
	{"a worker is invited to prefetch despite a limit", promiseInvitation, func(s *historyBuilder, legal bool) {
		s.queue.inFlight = either(legal, 0, 3)
		p := s.deliver(s.publish(message{}), 1).pull
		p.handlers, p.header = 1, http.Header{api.HeaderPrefetch: {string(api.PrefetchAll)}}
	}},
	{"a nack is excused", promiseExcused, func(s *historyBuilder, legal bool) {
		s.queue.maxAttempts = 3
		p := s.publish(message{})
		s.finish(p, api.Nack)
		s.deliver(p, 2).MaxAttempts = either(legal, 3, 4)
	}},
	{"a publish outranks an assigned plan", promisePlan, func(s *historyBuilder, legal bool) {
		s.assignments = append(s.assignments, &assignment{span: s.call().span, plan: "premium"})
		s.finish(s.publish(message{plan: "free"}), api.Ack)
		s.planReads = append(s.planReads, &planRead{call: s.call(), plan: either(legal, "premium", "free")})
	}},
	{"a paused queue delivers", promisePause, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		s.pauses = append(s.pauses, &control{call: s.call()})
		s.overlapNextCall(legal)
		s.deliver(p, 1)
	}},
	{"an old plan returns", promisePlan, func(s *historyBuilder, legal bool) {
		s.publish(message{plan: "free", delay: longDuration})
		s.finish(s.publish(message{plan: "premium"}), api.Ack)
		s.planReads = append(s.planReads, &planRead{call: s.call(), plan: either(legal, "premium", "free")})
	}},
	{"a job ends without history", promiseFound, func(s *historyBuilder, legal bool) {
		s.queue.history = !legal
		p := s.publish(message{})
		s.remove(api.JobCancelled, 1)
		s.show(p, "")
	}},
	{"a running job is shown as waiting", promiseState, func(s *historyBuilder, legal bool) {
		p := s.publish(message{})
		s.deliver(p, 1)
		s.overlapNextCall(legal)
		s.show(p, api.JobWaiting)
	}},
	{"a wait returns early", promiseWait, func(s *historyBuilder, legal bool) {
		s.show(s.publish(message{}), api.JobWaiting).wait = either(legal, 10*time.Millisecond, time.Second)
	}},
}

func TestRules(t *testing.T) {
	for _, test := range ruleCases {
		t.Run(test.name, func(t *testing.T) {
			for _, legal := range []bool{true, false} {
				s := newHistoryBuilder()
				test.build(s, legal)
				findings := newOracle(&s.history).applyRules()
				var broken []string
				for _, f := range findings {
					broken = append(broken, f.promise)
				}
				if want := either(legal, nil, []string{test.promise}); !slices.Equal(slices.Compact(broken), want) {
					t.Errorf("legal: %v: the findings are %v, want %q", legal, findings, want)
				}
			}
		})
	}
}

func TestAJobIsOwedUntilSomethingCanHaveEndedIt(t *testing.T) {
	s := newHistoryBuilder()
	owed := func() int { return len(newOracle(&s.history).jobsThatMustRun(s.now)) }
	s.publish(message{delay: longDuration})
	s.publish(message{}).fail(api.CodeOutcomeUnknown)
	s.publish(message{ttl: time.Second})
	if got := owed(); got != 1 {
		t.Errorf("%d jobs are owed, want the one that is accepted and due", got)
	}
	s.sleep(time.Second)
	if got := owed(); got != 0 {
		t.Errorf("%d jobs are owed after the TTL", got)
	}
}

func TestConfirmedEventsAndTicksAreOwed(t *testing.T) {
	s := newHistoryBuilder()
	owed := func(want int, when string) {
		t.Helper()
		if got := newOracle(&s.history).jobsThatMustRun(s.now); len(got) != want {
			t.Errorf("%s: %v are owed, want %d", when, got, want)
		}
	}
	s.emit(message{})
	s.emit(message{}).fail(api.CodeOutcomeUnknown)
	s.schedule(http.MethodPut, plainSchedule)
	s.sleep(4 * tickInterval)
	owed(1, "before any answer names a tick")
	s.schedule(http.MethodGet, plainSchedule).last = s.began.Add(3 * tickInterval)
	owed(4, "after three ticks")
	s.sleep(failoverTime)
	s.schedule(http.MethodGet, plainSchedule).last = s.began.Add(18 * tickInterval)
	owed(5, "after what may have been an outage")
}

func TestCountsMustMatchLists(t *testing.T) {
	jobs := []api.Job{{State: api.JobWaiting}, {State: api.JobRetrying}, {State: api.JobDelayed}, {State: api.JobRunning}, {State: api.JobDone}}
	for counts, agree := range map[[4]uint64]bool{
		{1, 1, 2, 1}: true,
		{1, 2, 2, 1}: true, // a revoked job keeps its slot
		{1, 3, 2, 1}: false,
		{1, 0, 2, 1}: false,
		{2, 1, 2, 1}: false,
		{1, 1, 1, 1}: false,
		{1, 1, 2, 0}: false,
	} {
		status := api.QueueStatus{Waiting: counts[0], InFlight: counts[1], Delayed: counts[2], Dead: counts[3]}
		if why := describeMismatch(jobs, 1, 1, status); (why == "") != agree {
			t.Errorf("%v: %q, want agreement: %v", counts, why, agree)
		}
	}
}

func TestAListMayLieBetweenTwoCountsOnlyIfTheyRise(t *testing.T) {
	jobs := []api.Job{{State: api.JobWaiting}, {State: api.JobWaiting}}
	for counts, between := range map[[2]uint64]bool{{1, 3}: true, {2, 3}: true, {3, 4}: false, {0, 1}: false, {3, 3}: false, {3, 1}: false} {
		status := api.QueueStatus{Waiting: counts[1]}
		if got := liesBetween(jobs, 0, 0, counts[0], status); got != between {
			t.Errorf("%v: %v, want %v", counts, got, between)
		}
	}
}
