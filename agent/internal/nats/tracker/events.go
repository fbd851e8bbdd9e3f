package tracker

import (
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/delays"
	"github.com/fairlead/fairlead/agent/internal/core/delayed"
	"github.com/fairlead/fairlead/agent/internal/core/history"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// onTransition follows a decision of the queue.
func (t *Tracker) onTransition(c queue.Transition) {
	if c.Op == nil { // a timer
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

func (t *Tracker) onStarted(c *queue.Transition) {
	if c.Out.Line != "" { // another agent has adopted it
		return
	}
	if c.Op.Attempt > 1 && t.attempts.pasts[c.Seq].size == 0 { // the journal now forgets the last error
		t.attempts.remember(new(t.jobBefore(c)))
	}
	r := runningAttempt{jobInfo: jobInfoOf(c.Message), started: c.At, agent: t.attempts.agents[c.Op.Boot].name}
	t.attempts.running[c.Seq] = r
	t.recordAttempt(c.Seq, api.JobRunning, time.Time{}, api.JobAttempt{Attempt: c.Op.Attempt, StartedAt: r.started, Agent: r.agent})
}

func (t *Tracker) onReturned(c *queue.Transition) {
	now, op := time.Now(), c.Op
	job := t.jobBefore(c)
	switch last := len(job.Attempts) - 1; {
	case job.State != api.JobRunning:
	case op.Attempt < job.Attempt: // snoozed, or never delivered: no attempt
		job.Attempts = job.Attempts[:last]
		if s := c.Settlement; s != nil && s.Result == queue.Snooze {
			job.SnoozeReason = strings.Clone(history.Clip(s.Reason, maxErrorBytes))
		}
	default:
		endAttempt(now, &job, op.Why, c.Settlement)
		t.recordAttempt(op.Seq, api.JobRetrying, job.EnqueuedAt, job.Attempts[last])
	}
	t.attempts.remember(&job)
}

// endAttempt ends the attempt of a running job. The app's own reason is longer than the journal's.
func endAttempt(now time.Time, job *api.Job, why string, s *queue.Settlement) {
	if s != nil && s.Result != queue.Ack && len(s.Reason) > len(why) {
		why = s.Reason
	}
	a := &job.Attempts[len(job.Attempts)-1]
	a.EndedAt, a.Error = now.UTC(), history.Clip(why, maxErrorBytes)
}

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
	job.NextAt = time.Time{}
	if op.Why == journal.Acked {
		job.State = api.JobDone
		t.attachOutput(&job, c.Settlement)
	}
	dropped := t.recorder.dropped
	t.record(history.Entry{Job: job})
	if s := c.Settlement; op.Why == journal.Acked && s != nil && s.Output != "" {
		t.outputs[s] = t.recorder.dropped == dropped
	}
	t.notify(&job)
	t.ids.JobEnded(&job)
}

// DelayedEnded records the end of a job that never entered the queue, and calls then when the history has it or is in trouble.
func (t *Tracker) DelayedEnded(r delayed.Removal, then func()) {
	job := endedDelayedJob(t.q.Definition(), r.Handle, &r.Delayed)
	t.record(history.Entry{Job: job, Rank: r.Rank})
	t.notify(&job)
	t.ids.JobEnded(&job)
	t.loop.Post(func() { t.Before(then) }) // those that end together share a write
}

func endedDelayedJob(def *config.Queue, handle string, d *journal.Delayed) api.Job {
	job := delays.Show(def, &delayed.Job{
		Handle: handle, Line: d.Line, ID: d.ID, Published: d.Published.Time(),
		Kind: d.Kind, Lock: d.Lock, LockLimit: d.LockLimit, Attributes: d.Attributes,
	})
	job.State, job.NextAt, job.EndedAt = api.JobState(d.Why), time.Time{}, d.At.Time()
	return job
}

// recordAttempt records one attempt of a job that goes on.
func (t *Tracker) recordAttempt(seq uint64, state api.JobState, enqueued time.Time, a api.JobAttempt) {
	if t.q.Definition().History != nil {
		t.record(history.Entry{Job: api.Job{Seq: seq, State: state, EnqueuedAt: enqueued, Attempt: a.Attempt, Attempts: []api.JobAttempt{a}}})
	}
}
