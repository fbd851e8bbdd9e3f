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

// decided follows a decision of the queue.
func (t *Tracker) decided(c queue.Transition) {
	if c.Op == nil { // a timer
		return
	}
	t.ids.Decided(c.Op)
	switch c.Op.Kind {
	case journal.Out:
		t.started(&c)
	case journal.Back:
		t.returned(&c)
	case journal.Done:
		t.ended(&c)
	}
}

func (t *Tracker) started(c *queue.Transition) {
	if c.Out.Line != "" { // another agent has adopted it
		return
	}
	if c.Op.Attempt > 1 && t.stories.pasts[c.Seq].size == 0 { // the journal now forgets the last error
		t.stories.remember(new(t.before(c)))
	}
	r := run{origin: originOf(c.Message), started: c.At, agent: t.stories.agents[c.Op.Boot].name}
	t.stories.running[c.Seq] = r
	t.step(c.Seq, api.JobRunning, time.Time{}, api.JobAttempt{Attempt: c.Op.Attempt, StartedAt: r.started, Agent: r.agent})
}

func (t *Tracker) returned(c *queue.Transition) {
	now, op := time.Now(), c.Op
	job := t.before(c)
	switch last := len(job.Attempts) - 1; {
	case job.State != api.JobRunning:
	case op.Attempt < job.Attempt: // snoozed, or never delivered: no attempt
		job.Attempts = job.Attempts[:last]
		if s := c.Settlement; s != nil && s.Result == queue.Snooze {
			job.SnoozeReason = strings.Clone(history.Clip(s.Reason, errorBytes))
		}
	default:
		endAttempt(now, &job, op.Why, c.Settlement)
		t.step(op.Seq, api.JobRetrying, job.EnqueuedAt, job.Attempts[last])
	}
	t.stories.remember(&job)
}

// endAttempt ends the attempt of a running job. The app's own reason is longer than the journal's.
func endAttempt(now time.Time, job *api.Job, why string, s *queue.Settlement) {
	if s != nil && s.Result != queue.Ack && len(s.Reason) > len(why) {
		why = s.Reason
	}
	a := &job.Attempts[len(job.Attempts)-1]
	a.EndedAt, a.Error = now.UTC(), history.Clip(why, errorBytes)
}

func (t *Tracker) ended(c *queue.Transition) {
	op := c.Op
	defer t.stories.forget(op.Seq)
	if op.Why == journal.Superfluous || op.Unseen {
		return
	}
	if t.q.Definition().History == nil && len(t.watches.all) == 0 && !journal.Withdraws(op.Why) {
		return
	}
	now := time.Now()
	job := t.before(c)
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
	job := endedDelayed(t.q.Definition(), r.Handle, &r.Delayed)
	t.record(history.Entry{Job: job, Rank: r.Rank})
	t.notify(&job)
	t.ids.JobEnded(&job)
	t.loop.Post(func() { t.Before(then) }) // those that end together share a write
}

func endedDelayed(def *config.Queue, handle string, d *journal.Delayed) api.Job {
	job := delays.Show(def, &delayed.Job{
		Handle: handle, Line: d.Line, ID: d.ID, Published: d.Published.Time(),
		Kind: d.Kind, Lock: d.Lock, LockLimit: d.LockLimit, Attributes: d.Attributes,
	})
	job.State, job.NextAt, job.EndedAt = api.JobState(d.Why), time.Time{}, d.At.Time()
	return job
}

// step records one attempt of a job that goes on.
func (t *Tracker) step(seq uint64, state api.JobState, enqueued time.Time, a api.JobAttempt) {
	if t.q.Definition().History != nil {
		t.record(history.Entry{Job: api.Job{Seq: seq, State: state, EnqueuedAt: enqueued, Attempt: a.Attempt, Attempts: []api.JobAttempt{a}}})
	}
}
