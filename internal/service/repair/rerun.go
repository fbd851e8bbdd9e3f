package repair

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/taskpayload"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// Rerun publishes one copy of a done job whose payload the history keeps.
func (s *Service) Rerun(ctx context.Context, request api.RerunRequest) (*api.Rerun, error) {
	job, err := s.findEnded(ctx, request)
	if err != nil {
		return nil, err
	}
	c, err := s.readCopy(ctx, job)
	if request.Resume && (err == nil || concernsOneJob(err)) { // a refusal may be the result of the earlier copy
		copies, err := s.Broker.Jobs.Copies(ctx, s.Queue.Name, api.JobQuery{ID: job.ID, Key: &job.Key, Kind: job.Kind}, request.Token)
		if err != nil {
			return nil, err
		}
		if seq, found := copies[c.original]; found {
			return &api.Rerun{Queue: s.Queue.Name, Of: job.Seq, Seq: seq, Duplicate: true}, nil
		}
	}
	if err == nil {
		err = s.checkRelatives(ctx, job, c.task, endedWithError(job))
	}
	if err != nil {
		return nil, err
	}
	receipt, err := s.Publish(ctx, c.publication(request.Token))
	return s.outcomeOf(&c, receipt, err)
}

// jobCopy is the copy of a done job before it is published.
type jobCopy struct {
	broker.Publication
	of       uint64 // the sequence of the done job
	original uint64 // the same, unless that job is a copy itself
	task     taskpayload.Task
}

// publication returns what to publish. Two copies with the same original and the same token are duplicates, unless that
// token is "".
func (c *jobCopy) publication(token string) broker.Publication {
	p, mark := c.Publication, headers.Rerun{Original: c.original, Token: token}.String()
	p.Headers = map[string]string{headers.RerunOf: mark}
	maps.Copy(p.Headers, markCopy(c.task, c.Headers))
	if token != "" {
		p.Once = "rerun " + mark
	}
	return p
}

// outcomeOf converts the result of publishing a copy.
func (s *Service) outcomeOf(c *jobCopy, receipt broker.Receipt, err error) (*api.Rerun, error) {
	switch {
	case err != nil:
		return nil, err
	case receipt.Held:
		return nil, notRerunnable(&api.Job{Seq: c.of}, "it was published with dedup: unfinished, and %s has its id and has not ended", nameOf(receipt.Seq, receipt.Delayed))
	}
	return &api.Rerun{Queue: s.Queue.Name, Of: c.of, Seq: receipt.Seq, Duplicate: receipt.Duplicate}, nil
}

// readCopy reads the input of a job, and calls [Service.copyOf].
func (s *Service) readCopy(ctx context.Context, job *api.Job) (jobCopy, error) {
	if err := s.checkDone(job); err != nil {
		return jobCopy{original: job.Seq}, err
	}
	input, why, err := s.Broker.Jobs.Input(ctx, &s.Queue, job)
	if err != nil {
		return jobCopy{}, err
	}
	return s.copyOf(job, input, why)
}

func notRerunnable(job *api.Job, format string, values ...any) error {
	return &api.Error{Code: api.CodeNotRerunnable, Message: nameOf(job.Seq, job.Delayed) + " cannot run again, because " + fmt.Sprintf(format, values...)}
}

func nameOf(seq uint64, handle string) string {
	if seq == 0 {
		return "the delayed job " + handle
	}
	return fmt.Sprint("job ", seq)
}

// findEnded returns the job that a request selects. For an id, that is the newest ended job, so an earlier copy that still
// waits does not hide its original. If no job with the id has ended, it is the newest one.
func (s *Service) findEnded(ctx context.Context, request api.RerunRequest) (*api.Job, error) {
	if request.ID == "" {
		return s.Broker.Jobs.Job(ctx, s.Queue, request.Seq, 0)
	}
	list, err := s.Broker.Jobs.Jobs(ctx, s.Queue, api.JobQuery{ID: request.ID, Key: request.Key, Max: api.MaxJobsPage})
	switch {
	case err != nil:
		return nil, err
	case len(list.Jobs) == 0:
		return nil, &api.Error{Code: api.CodeUnknownJob, Message: fmt.Sprintf("queue %s has no job with id %.64q; %s", s.Queue.Name, request.ID, list.Note)}
	case slices.ContainsFunc(list.Jobs, func(j api.Job) bool { return j.Key != list.Jobs[0].Key }):
		return nil, ambiguousID(request.ID, list.Jobs)
	}
	return &list.Jobs[max(slices.IndexFunc(list.Jobs, func(j api.Job) bool { return j.State.Ended() }), 0)], nil
}

// ambiguousID returns the error for an id whose jobs belong to several tenants. It names the first ten of them.
func ambiguousID(id string, jobs []api.Job) error {
	keys := make([]string, len(jobs))
	for i := range jobs {
		keys[i] = jobs[i].Key
	}
	slices.Sort(keys)
	keys = slices.Compact(keys)
	return &api.Error{Code: api.CodeAmbiguousID, Message: fmt.Sprintf(
		"several tenants have a job with id %.64q, such as %.64q: give the tenant's key", id, keys[:min(len(keys), 10)])}
}

func (s *Service) checkDone(job *api.Job) error {
	switch {
	case job.State == api.JobDone:
		return nil
	case job.State == api.JobDead:
		return notRerunnable(job, "it is dead, and not done: use fairlead dead retry %s %d", s.Queue.Name, job.Seq)
	case job.State.Ended():
		return notRerunnable(job, "it has ended as %s, and not as done", job.State)
	}
	return notRerunnable(job, "it has not ended: it is %s", job.ShownState())
}

// copyOf returns the copy of a done job. It leaves out whatever concerned only the first run, such as its plan, delay,
// expiry and steps. input is nil if the history lacks it, and why then gives the reason.
//
// It refuses a job whose input shows that it cannot run again. The result then still says which job that is.
func (s *Service) copyOf(job *api.Job, input *history.Input, why string) (jobCopy, error) {
	c := jobCopy{of: job.Seq, original: job.Seq}
	if input == nil {
		return c, notRerunnable(job, "it has no payload: %s", why)
	}
	c.original = cmp.Or(headers.ParseRerun(headers.RerunMark(input.Header)).Original, job.Seq)
	f, limit := headers.Read(input.Header), s.Queue.Limits.MaxPayload
	data, err := headers.Expand(input.Data, f.Compressed, f.Size, limit)
	switch {
	case err != nil:
		return c, notRerunnable(job, "its payload cannot be decompressed: %v", err)
	case limit > 0 && int64(len(data)) > limit:
		return c, notRerunnable(job, "its payload has %d bytes, and limits.max_payload is now %d", len(data), limit)
	}
	c.task = taskpayload.ReadTask(data)
	c.Publication = broker.Publication{
		Level: min(job.Priority, s.Queue.Levels-1), Key: job.Key, Weight: f.Weight, ID: f.ID, Kind: f.Kind, Lock: f.Lock, LockLimit: f.LockLimit,
		Cost: f.Cost, Timeout: f.Timeout, ContentType: f.ContentType, Headers: f.Headers, Data: data, Compress: f.Compressed,
		Dedup: api.DedupNone, // the original may still be within the dedup window
	}
	if headers.DedupOf(input.Header) == api.DedupUnfinished {
		c.Dedup = api.DedupUnfinished
	}
	return c, checkTask(job, c.task)
}
