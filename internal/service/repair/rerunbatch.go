package repair

import (
	"context"
	"errors"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
)

// rerunLookups is how many jobs of a batch are looked up at the same time. It leaves slots for the lookups of apps.
const rerunLookups = 4

// RerunBatch publishes a copy of each job, in the given order. The copies share their syncs. It returns an error only if
// it has published nothing.
func (s *Service) RerunBatch(ctx context.Context, batch api.RerunBatch) (*api.Reruns, error) {
	copies, errs := make([]jobCopy, len(batch.Seqs)), make([]error, len(batch.Seqs))
	lookups, lookupCtx := errgroup.WithContext(ctx)
	lookups.SetLimit(rerunLookups)
	for i, seq := range batch.Seqs {
		lookups.Go(func() error {
			if copies[i], errs[i] = s.prepareBySeq(lookupCtx, seq); concernsOneJob(errs[i]) {
				return nil
			}
			return errs[i]
		})
	}
	if err := lookups.Wait(); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var ready []int
	for i := range copies {
		if errs[i] == nil {
			ready = append(ready, i)
		}
	}
	made := make([]*api.Rerun, len(copies))
	var publishes sync.WaitGroup
	publishes.Add(len(ready))
	for n, i := range ready {
		p := copies[i].publication(batch.Token)
		p.More = n < len(ready)-1
		s.PublishAsync(p, func(r broker.Receipt, err error) {
			made[i], errs[i] = s.outcomeOf(&copies[i], r, err)
			publishes.Done()
		})
	}
	publishes.Wait()
	result := &api.Reruns{Jobs: []api.Rerun{}, Failed: []api.FailedRerun{}}
	for i, seq := range batch.Seqs {
		if errs[i] == nil {
			result.Jobs = append(result.Jobs, *made[i])
		} else {
			result.Failed = append(result.Failed, api.FailedRerun{Seq: seq, Error: asAPIError(errs[i])})
		}
	}
	return result, nil
}

func (s *Service) prepareBySeq(ctx context.Context, seq uint64) (jobCopy, error) {
	job, err := s.Broker.Jobs.Job(ctx, s.Queue, seq, 0)
	if err != nil {
		return jobCopy{}, err
	}
	c, err := s.readCopy(ctx, job)
	if err != nil {
		return c, err
	}
	return c, s.checkRelatives(ctx, job, c.task, endedWithError(job))
}

// concernsOneJob reports whether err refuses one job, and says nothing about the others.
func concernsOneJob(err error) bool {
	refusal, ok := errors.AsType[*api.Error](err)
	return ok && (refusal.Code == api.CodeNotRerunnable || refusal.Code == api.CodeUnknownJob)
}
