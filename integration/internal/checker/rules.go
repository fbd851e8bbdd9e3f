package checker

// These are the promises that the rules check, in the wording that reports use.
const (
	promiseAnswers       = "a correct request gets a documented answer"
	promiseStored        = "an accepted job is stored once, and a refused one is not"
	promiseIntact        = "a job keeps its payload, key, id and level"
	promiseDelivered     = "a job that nothing has ended is delivered"
	promiseOneEnd        = "a job ends in exactly one way"
	promiseCause         = "a job ends only for a reason"
	promiseFinal         = "an ended job stays ended"
	promiseCancel        = "a cancel or purge counts the jobs that it ends"
	promiseOutput        = "the output of the first ack stands"
	promiseReplaced      = "a replaced version never starts"
	promiseNewest        = "the newest version is never lost"
	promiseLongestWait   = "a version is due within the longest wait, and then keeps its place"
	promiseDuplicate     = "only an id that is in use is a duplicate"
	promiseIDOnce        = "an id is stored once"
	promiseToken         = "a token is stored once, and only its repeat is a duplicate"
	promiseRetry         = "a dead letter is retried once, unless it was replaced"
	promiseNotEarly      = "no delay, backoff or snooze is cut short"
	promisePunctual      = "a job is available as soon as it is due"
	promiseIdleWorker    = "no job waits beside an idle worker"
	promiseTTL           = "no job is delivered after its TTL"
	promiseOneHolder     = "one app holds a job at a time"
	promiseAttempts      = "attempts count the starts"
	promiseInTime        = "a settlement in time counts"
	promiseSlots         = "concurrency limits hold"
	promiseLock          = "a job first starts only while its lock has fewer holders than its limit"
	promiseSize          = "a queue never exceeds its size"
	promiseOrder         = "a tenant's jobs start in order"
	promiseLevels        = "the highest level comes first"
	promisePause         = "nothing starts during a pause"
	promisePlan          = "a tenant has its assigned plan, or else that of its latest publish"
	promiseErased        = "nothing shows an erased tenant's jobs"
	promiseRemoved       = "an erased tenant's payloads leave the queue"
	promiseExcused       = "only a lost attempt is excused, and an announced stop always is"
	promiseFound         = "a job can be found"
	promiseState         = "a read shows the job's state"
	promiseWait          = "a wait returns when its jobs have ended, or its time is up"
	promiseCounts        = "counts agree with lists"
	promiseTickOnce      = "a tick publishes one job"
	promiseSkipped       = "a tick is skipped while the previous job is unfinished, if its schedule says so"
	promiseSchedule      = "a schedule exists from when it is set until it is deleted"
	promiseSchedulePause = "a paused schedule publishes nothing, and catches nothing up"
	promiseRerun         = "only a done job runs again"
	promiseStepsKept     = "a step keeps its first value for as long as its job or dead letter lasts"
	promiseOwnSteps      = "a job gets only its own steps"
	promiseStepsEnd      = "a settled delivery cannot use steps"
	promisePaysOnce      = "an attempt pays once, however often it pauses"
	promiseInvitation    = "a worker is invited to prefetch only where that uses up no limit"
	promiseReason        = "every wait has a reason"
	promiseRecovery      = "work resumes after a fault"
)

// jobRules lists the rules that run once for each job.
var jobRules = []func(*oracle, *job){
	(*oracle).checkEnd,
	(*oracle).checkFinal,
	(*oracle).checkOutput,
	(*oracle).checkReplaced,
	(*oracle).checkLongestWait,
	(*oracle).checkIDOnce,
	(*oracle).checkTimes,
	(*oracle).checkPunctual,
	(*oracle).checkIdleWorkers,
	(*oracle).checkRedeliveries,
	(*oracle).checkExcuses,
	(*oracle).checkErased,
	(*oracle).checkSettlements,
	(*oracle).checkSlots,
	(*oracle).checkLock,
	(*oracle).checkSize,
	(*oracle).checkOrder,
	(*oracle).checkEventOrder,
	(*oracle).checkTick,
	(*oracle).checkTickNotPaused,
	(*oracle).checkLevels,
	(*oracle).checkFound,
	(*oracle).checkDueTime,
	(*oracle).checkShownAttempts,
	(*oracle).checkStates,
	(*oracle).checkSteps,
}

// queueRules lists the rules that run once for the whole queue. They check calls that concern several jobs, or no job.
var queueRules = []func(*oracle){
	(*oracle).checkAnswers,
	(*oracle).checkRemovals,
	(*oracle).checkNewest,
	(*oracle).checkDuplicates,
	(*oracle).checkTokens,
	(*oracle).checkEventIDs,
	(*oracle).checkSchedules,
	(*oracle).checkRetries,
	(*oracle).checkReruns,
	(*oracle).checkPauses,
	(*oracle).checkPlans,
	(*oracle).checkPayments,
	(*oracle).checkInvitations,
	(*oracle).checkReads,
}

// applyRules runs every rule on the history, and returns the violations.
func (o *oracle) applyRules() []finding {
	for _, j := range o.jobs {
		for _, rule := range jobRules {
			rule(o, j)
		}
	}
	for _, rule := range queueRules {
		rule(o)
	}
	return o.findings
}
