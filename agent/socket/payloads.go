package socket

import (
	"context"

	"github.com/fairlead/fairlead/agent/api"
)

// maxPayloadLookups bounds how often a lookup is made whose job has moved on before its payload was read.
const maxPayloadLookups = 4

// Payloads reads what jobs carry. It is safe for several goroutines. Errors that clients can act on are *api.Error.
type Payloads interface {
	// Content returns the content of a job that was just found; nil if it is not where the job's state says, or is not kept.
	Content(ctx context.Context, job *api.Job) (*api.Content, error)
}

// jobWithPayload adds its payload to a job.
func (x *exchange) jobWithPayload(job *api.Job) (*api.Job, error) {
	ctx := x.r.Context()
	for try := 1; ; try++ {
		jobs := []api.Job{*job}
		_, current, err := x.addPayloads(jobs)
		if err != nil || current || try == maxPayloadLookups {
			return &jobs[0], err
		}
		if job, err = x.Agent.Job(ctx, x.queue.Name, job.Seq, 0); err != nil {
			return nil, err
		}
	}
}

// pageWithPayloads adds their payloads to the jobs of a page. If they take too much memory, it asks for a shorter page, whose cursor
// leads to the rest.
func (x *exchange) pageWithPayloads(q api.JobQuery, list *api.JobList) (*api.JobList, error) {
	q.Wait = 0
	for try := 1; ; try++ {
		fit, current, err := x.addPayloads(list.Jobs)
		switch {
		case err != nil:
			return nil, err
		case fit < len(list.Jobs):
			q.Max = fit
		case current || try >= maxPayloadLookups:
			return list, nil
		}
		if list, err = x.Agent.Jobs(x.r.Context(), x.queue.Name, q); err != nil {
			return nil, err
		}
	}
}

// addPayloads reads payloads until they fill a page, and returns for how many jobs; at least one, if there is any. current is false if an
// unfinished one has moved on since it was found.
func (x *exchange) addPayloads(jobs []api.Job) (fit int, current bool, err error) {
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
		c, err := x.Payloads.Content(x.r.Context(), job)
		if err != nil {
			return 0, false, err
		}
		if c == nil {
			current = current && job.State.Ended()
			size += len(job.Output)
			continue
		}
		job.SetContent(c)
		size += len(c.Payload())
	}
	return fit, current, nil
}
