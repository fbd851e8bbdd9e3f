package socket

import (
	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/taskoutput"
)

// maxPayloadLookups limits how often a job is looked up when its state keeps changing before its payload can be read.
const maxPayloadLookups = 4

// withoutArguments returns a job as a lookup without the payload shows it. It copies the job, which waits may share.
func withoutArguments(job *api.Job) *api.Job {
	if job == nil || len(job.Output) == 0 {
		return job
	}
	shown := *job
	shown.Output = taskoutput.WithoutArguments(job.Output)
	return &shown
}

// jobWithPayload returns a copy of job that includes its payload. If the job changes state before the payload is read,
// it looks the job up again, at most maxPayloadLookups times.
func (x *exchange) jobWithPayload(job *api.Job) (*api.Job, error) {
	ctx := x.r.Context()
	for try := 1; ; try++ {
		jobs := []api.Job{*job}
		_, current, err := x.addPayloads(jobs, true)
		if err != nil || current || try == maxPayloadLookups {
			return &jobs[0], err
		}
		if job, err = x.Admin.Job(ctx, x.queue.Name, job.Seq, 0); err != nil {
			return nil, err
		}
	}
}

// pageWithPayloads adds the payloads to a page of jobs. If they need too much memory, it fetches a shorter page
// instead, whose cursor leads to the remaining jobs.
func (x *exchange) pageWithPayloads(q api.JobQuery, list *api.JobList) (*api.JobList, error) {
	q.Wait = 0
	for try := 1; ; try++ {
		fit, current, err := x.addPayloads(list.Jobs, q.ID != "")
		switch {
		case err != nil:
			return nil, err
		case fit < len(list.Jobs) && q.Slowest > 0:
			return nil, badRequest("the payloads of these jobs exceed %d MiB: ask for the slowest %d, or leave the payloads out", pageCost>>20, fit)
		case fit < len(list.Jobs):
			q.Max = fit
		case current || try >= maxPayloadLookups:
			return list, nil
		}
		if list, err = x.Admin.Jobs(x.r.Context(), x.queue.Name, q); err != nil {
			return nil, err
		}
	}
}

// addPayloads fills in the payloads of the jobs in order, and stops when their total size reaches pageCost. isLookup
// is true for a lookup by sequence or id. That also gets the steps with their values, and the payloads in the history.
//
// The first result is the number of jobs that it handled, which is at least one unless the list is empty. The second
// result is false if the list is out of date: an unfinished job has changed state since it was looked up, so its
// payload was not found.
func (x *exchange) addPayloads(jobs []api.Job, isLookup bool) (fit int, current bool, err error) {
	each := x.queue.Limits.MaxPayload
	if each <= 0 {
		each = pageCost
	}
	if err := x.reserve(x.pages, min(int64(len(jobs))*each, pageCost)); err != nil {
		return 0, false, err
	}
	current = true
	for size := 0; fit < len(jobs) && size < pageCost; fit++ {
		job := &jobs[fit]
		c, err := x.Admin.Content(x.r.Context(), job)
		if err != nil {
			return 0, false, err
		}
		if c == nil {
			current = current && job.State.Ended()
			if isLookup {
				if err := x.addKeptPayload(job); err != nil {
					return 0, false, err
				}
			}
			size += len(job.Output) + len(job.Payload())
			continue
		}
		job.SetContent(c)
		if isLookup {
			if job.Steps, err = x.Steps.StepsOf(x.r.Context(), job); err != nil {
				return 0, false, err
			}
		}
		size += len(c.Payload())
		for _, step := range job.Steps {
			size += len(step.Value)
		}
	}
	return fit, current, nil
}

// addKeptPayload fills in the payload of a job whose message was not found, or says why there is none.
func (x *exchange) addKeptPayload(job *api.Job) error {
	if !job.State.Ended() {
		job.PayloadNote = "the job moved on while its payload was being read: look it up again"
		return nil
	}
	c, why, err := x.Admin.EndedContent(x.r.Context(), x.queue, job)
	if job.PayloadNote = why; c != nil {
		job.SetContent(c)
	}
	return err
}
