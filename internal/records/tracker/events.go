package tracker

import (
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/delays"
)

// onTransition is called by the queue for each change of a job's state. It updates the id index and the job's attempts,
// and records starts, failures and ends in the history.
func (t *Tracker) onTransition(c queue.Transition) {
	if c.Op == nil { // a timer caused the transition
		return
	}
	t.ids.Decided(c.Op)
	switch c.Op.Kind {
	case journal.Out:
		t.onStarted(&c)
	case journal.Back:
		t.onReturned(&c)
	case journal.Done:
		t.onEnded(&c)
	}
}

// onStarted remembers the start time and agent of a job's new attempt, and records the start in the history.
func (t *Tracker) onStarted(c *queue.Transition) {
	if c.Out.Line != "" { // another agent has adopted the running job
		return
	}
	// Save the previous attempt's error, because the journal forgets it when the job starts again.
	if c.Op.Attempt > 1 && t.attempts.pasts[c.Seq].size == 0 {
		t.attempts.remember(new(t.jobBefore(c)))
	}
	r := runningAttempt{jobInfo: jobInfoOf(c.Message), started: c.At, agent: t.attempts.agents[c.Op.Boot].name}
	t.attempts.running[c.Seq] = r
	t.attempts.inputs.hold(c.Message, t.q.Definition().KeptPayload())
	t.recordAttempt(c.Seq, api.JobRunning, time.Time{}, api.JobAttempt{Attempt: c.Op.Attempt, StartedAt: r.started, Agent: r.agent})
}

// onReturned handles a job that goes back into the queue. It remembers the job's attempts, and records a failed attempt
// in the history.
func (t *Tracker) onReturned(c *queue.Transition) {
	now, op := time.Now(), c.Op
	job := t.jobBefore(c)
	switch last := len(job.Attempts) - 1; {
	case job.State != api.JobRunning:
	// The job was snoozed or never delivered, so the attempt does not count.
	case op.Attempt < job.Attempt:
		job.Attempts = job.Attempts[:last]
		if s := c.Settlement; s != nil && s.Result == queue.Snooze {
			job.SnoozeReason = strings.Clone(history.Truncate(s.Reason, maxErrorBytes))
		}
	default:
		endAttempt(now, &job, op.Why, c.Settlement)
		t.recordAttempt(op.Seq, api.JobRetrying, job.EnqueuedAt, job.Attempts[last])
	}
	t.attempts.remember(&job)
}

// endAttempt sets the end time and the error of a running job's last attempt. The why argument is the error text from
// the journal, which might be truncated. s is the worker's report of the result, such as a nack, or nil. If that report
// has a longer error text, endAttempt uses it instead.
func endAttempt(now time.Time, job *api.Job, why string, s *queue.Settlement) {
	if s != nil && (s.Result != queue.Ack || s.Failed) && len(s.Reason) > len(why) {
		why = s.Reason
	}
	a := &job.Attempts[len(job.Attempts)-1]
	a.EndedAt, a.Error = now.UTC(), history.Truncate(why, maxErrorBytes)
}

// onEnded records a finished job in the history. It notifies the callers that are waiting for the job, and the keeper
// of job ids. It ignores messages that never counted as jobs.
func (t *Tracker) onEnded(c *queue.Transition) {
	op := c.Op
	defer t.attempts.forget(op.Seq)
	if op.Why == journal.Superfluous || op.Unseen {
		return
	}
	if t.q.Definition().History == nil && len(t.watches.all) == 0 && !journal.Withdraws(op.Why) {
		return
	}
	now := time.Now()
	job := t.jobBefore(c)
	if job.State == api.JobRunning {
		endAttempt(now, &job, "", c.Settlement)
	}
	job.State, job.EndedAt = api.JobState(op.Why), now.UTC()
	job.NextAt, job.Paused, job.PausedUntil = time.Time{}, "", time.Time{}
	var entry history.Entry
	switch {
	case op.Why == journal.Acked:
		job.State, entry.Input = api.JobDone, t.attempts.inputs.of(op.Seq, t.q.Definition().KeptPayload())
		t.attachOutput(&job, c.Settlement)
		if c.Settlement != nil {
			job.StepLog = c.Settlement.StepLog
		}
	case c.Message != nil && !c.Message.Stored.IsZero():
		entry.Input = markOf(c.Message.RerunOf)
	default:
		entry.NeedsInput = true
	}
	entry.Job = job
	dropped := t.recorder.dropped
	t.record(entry)
	if s := c.Settlement; op.Why == journal.Acked && s != nil && s.Output != "" {
		t.outputs[s] = t.recorder.dropped == dropped
	}
	t.notify(&job)
	t.ids.JobEnded(&job)
}

// DelayedEnded records the end of a delayed job that never entered the queue, and notifies the callers that are waiting
// for the job. It calls the callback once the history has stored the entry, or once the history has turned out to be
// slow or failing.
func (t *Tracker) DelayedEnded(r delayed.Removal, then func()) {
	job := endedDelayedJob(t.q.Definition(), r.Handle, &r.Delayed)
	t.record(history.Entry{Job: job, Rank: r.Rank})
	t.notify(&job)
	t.ids.JobEnded(&job)
	t.loop.Post(func() { t.Before(then) }) // posting lets jobs that end together share one write
}

// endedDelayedJob converts the journal's entry for a delayed job that has ended into the form that the API returns.
func endedDelayedJob(def *config.Queue, handle string, d *journal.Delayed) api.Job {
	job := delays.Show(def, &delayed.Job{
		Handle: handle, Line: d.Line, ID: d.ID, Published: d.Published.Time(),
		Kind: d.Kind, Lock: d.Lock, LockLimit: d.LockLimit,
	})
	job.State, job.NextAt, job.EndedAt = api.JobState(d.Why), time.Time{}, d.At.Time()
	return job
}

// recordAttempt adds a history entry which says that an attempt of an unfinished job has started or failed. It does
// nothing if the queue has no history.
func (t *Tracker) recordAttempt(seq uint64, state api.JobState, enqueued time.Time, a api.JobAttempt) {
	if t.q.Definition().History != nil {
		t.record(history.Entry{Seq: seq, State: state, EnqueuedAt: enqueued, Attempt: a.Attempt, Attempts: []api.JobAttempt{a}})
	}
}
