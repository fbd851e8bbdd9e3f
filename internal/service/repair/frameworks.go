package repair

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/taskpayload"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// markCopy returns the application headers for the copy of a job that has the given ones.
func markCopy(t taskpayload.Task, original map[string]string) map[string]string {
	if !t.Celery {
		return original
	}
	marked := map[string]string{}
	maps.Copy(marked, original)
	marked[api.RerunHeader] = api.RerunChecked
	if slices.Contains(t.Callbacks, "") {
		marked[api.RerunHeader] = api.RerunUnchecked
	}
	return marked
}

// checkTask refuses a job whose copy its framework would discard, or run only in part.
func checkTask(job *api.Job, t taskpayload.Task) error {
	if !t.Expires.IsZero() && time.Now().After(t.Expires) {
		return notRerunnable(job, "it is a Celery task that expired at %s, so a worker would discard it: send the task again from your app",
			t.Expires.UTC().Format(time.RFC3339))
	}
	if t.Resumed {
		return notRerunnable(job, "it is an Active Job that was resumed, so a copy would skip its earlier steps: enqueue the job again from your app")
	}
	return nil
}

// checkRelatives refuses a job whose work its framework would count twice, which only other jobs can show. failed is the
// result of [endedWithError].
func (s *Service) checkRelatives(ctx context.Context, job *api.Job, own taskpayload.Task, failed bool) error {
	if err := s.checkRetries(ctx, job, own, failed); err != nil {
		return err
	}
	return s.checkChords(ctx, job, own.Callbacks)
}

func endedWithError(job *api.Job) bool {
	return len(job.Attempts) > 0 && job.Attempts[len(job.Attempts)-1].Error != ""
}

// checkRetries refuses a job that its framework has retried. A failed try ends as done, and its retry is a later job with the same id.
func (s *Service) checkRetries(ctx context.Context, job *api.Job, own taskpayload.Task, failed bool) error {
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
func (s *Service) isRetriedBy(ctx context.Context, own taskpayload.Task, failed bool, next *api.Job) (bool, error) {
	if next.Retry || failed {
		return true, nil
	}
	if own.ID == "" {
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
	other := taskpayload.ReadTask(content.Payload())
	return other.ID == own.ID && other.Tries > own.Tries, nil
}
