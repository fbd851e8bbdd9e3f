package repair

import (
	"context"
	"encoding/base64"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/taskpayload"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// task is what a rerun needs to know of a Celery task or an Active Job. The agent reads it from the payload, so that it also holds
// for released adapters. It is the zero value for any other payload.
type task struct {
	id      string
	tries   int64     // how many tries came before this one
	expires time.Time // after this time, a Celery worker discards the task
	resumed bool      // an Active Job that goes on from a step or a cursor
	celery  bool
	// callbacks has a task id for each chord that a Celery task belongs to. An id is "" if the agent cannot read it.
	callbacks []string
	// followers has the ids of the Celery tasks that this one sends when it succeeds: its chain and its links.
	followers []string
}

func readTask(payload []byte) task {
	if gjson.GetBytes(payload, "job_class").Exists() {
		job := gjson.ParseBytes(payload)
		// A continuation keeps its progress in the first two fields, and job-iteration in the third.
		resumed := job.Get("continuation.completed.0").Exists() || job.Get("continuation.current").IsArray() || job.Get("cursor_position").Type != gjson.Null
		return task{id: strings.Clone(job.Get("job_id").Str), tries: job.Get("executions").Int(), resumed: resumed}
	}
	if !taskpayload.IsCelery(payload) {
		return task{}
	}
	body, _ := base64.StdEncoding.DecodeString(gjson.GetBytes(payload, "body").Str)
	fields, workflow := gjson.GetBytes(payload, "headers"), gjson.GetBytes(body, "2")
	if !fields.Get("task").Exists() { // Celery's protocol 1 has its fields in the body
		fields = gjson.ParseBytes(body)
		workflow = fields
	}
	t := task{id: strings.Clone(fields.Get("id").Str), tries: fields.Get("retries").Int(), celery: true, callbacks: []string{""}}
	if gjson.ValidBytes(body) { // it may also be pickled or compressed
		t.callbacks, t.followers = chordCallbacks(workflow), followersIn(workflow)
	} else {
		t.followers = followersOfEncoded(payload)
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05"} { // Celery's default time zone is UTC
		if expires, err := time.Parse(layout, fields.Get("expires").Str); err == nil {
			t.expires = expires
		}
	}
	return t
}

// markCopy returns the application headers for the copy of a job that has the given ones.
func (t task) markCopy(original map[string]string) map[string]string {
	if !t.celery {
		return original
	}
	marked := map[string]string{}
	maps.Copy(marked, original)
	marked[api.RerunHeader] = api.RerunChecked
	if slices.Contains(t.callbacks, "") {
		marked[api.RerunHeader] = api.RerunUnchecked
	}
	return marked
}

// check refuses a job whose copy its framework would discard, or run only in part.
func (t task) check(job *api.Job) error {
	if !t.expires.IsZero() && time.Now().After(t.expires) {
		return notRerunnable(job, "it is a Celery task that expired at %s, so a worker would discard it: send the task again from your app",
			t.expires.UTC().Format(time.RFC3339))
	}
	if t.resumed {
		return notRerunnable(job, "it is an Active Job that was resumed, so a copy would skip its earlier steps: enqueue the job again from your app")
	}
	return nil
}

// checkRelatives refuses a job whose work its framework would count twice, which only other jobs can show. failed is the
// result of [endedWithError].
func (s *Service) checkRelatives(ctx context.Context, job *api.Job, own task, failed bool) error {
	if err := s.checkRetries(ctx, job, own, failed); err != nil {
		return err
	}
	return s.checkChords(ctx, job, own.callbacks)
}

func endedWithError(job *api.Job) bool {
	return len(job.Attempts) > 0 && job.Attempts[len(job.Attempts)-1].Error != ""
}

// checkRetries refuses a job that its framework has retried. A failed try ends as done, and its retry is a later job with the same id.
func (s *Service) checkRetries(ctx context.Context, job *api.Job, own task, failed bool) error {
	if job.ID == "" {
		return nil
	}
	list, err := s.Broker.Jobs.Jobs(ctx, s.Queue, api.JobQuery{ID: job.ID, Key: &job.Key, Max: api.MaxJobsPage})
	if err != nil {
		return err
	}
	later := slices.DeleteFunc(list.Jobs, func(j api.Job) bool { // the newest comes first
		return j.Seq > 0 && j.Seq <= job.Seq || j.Seq == 0 && j.EnqueuedAt.Before(job.EnqueuedAt)
	})
	if len(later) == 0 {
		return nil
	}
	if retried, err := s.isRetriedBy(ctx, own, failed, &later[len(later)-1]); !retried {
		return err
	}
	return notRerunnable(job, "it is a failed try, which its framework has retried. The latest job with its id is %s (%s)",
		nameOf(later[0].Seq, later[0].Delayed), later[0].State)
}

// isRetriedBy reports whether the next job with a job's id is its retry, and not an earlier copy or an unrelated job. A try reports
// no error if the task asked for the retry itself, and only a delayed retry is marked as one. The payloads then decide.
func (s *Service) isRetriedBy(ctx context.Context, own task, failed bool, next *api.Job) (bool, error) {
	if next.Retry || failed {
		return true, nil
	}
	if own.id == "" {
		return false, nil
	}
	content, err := s.Broker.Content(ctx, &s.Queue, next)
	if err != nil {
		return false, s.BrokerError(err)
	}
	if content == nil && next.Seq == 0 {
		return false, nil
	}
	if content == nil {
		done := *next
		done.State = api.JobDone // it may have ended since it was listed
		input, _, err := s.Broker.Jobs.Input(ctx, &s.Queue, &done)
		if input == nil {
			return false, err
		}
		content = new(headers.Show(input.Data, headers.Read(input.Header), s.Queue.Limits.MaxPayload))
	}
	other := readTask(content.Payload())
	return other.id == own.id && other.tries > own.tries, nil
}
