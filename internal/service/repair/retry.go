package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/stepstore"
)

// maxFailures is the number of failures after which a retry by filter stops, which limits the size of its response.
const maxFailures = 1000

// Retry puts the selected dead letters back into the queue, at the given priority level. If the level is nil, it uses
// the level that the queue configures for retries. If the queue configures none, each job keeps its original level.
func (s *Service) Retry(ctx context.Context, request api.DeadRetry, level *int) (*api.DeadRetried, error) {
	r := &retry{Service: s, level: level, restart: request.Restart, reportJobs: !request.All, result: api.DeadRetried{Failed: []api.DeadFailed{}}}
	if request.ID == "" && !request.All {
		r.bySequence(ctx, request.Seqs)
		return &r.result, nil
	}
	err := r.byFilter(ctx, request)
	if err == nil && !request.All && r.result.Retried+len(r.result.Failed) == 0 {
		err = &api.Error{Code: api.CodeNotFound, Message: fmt.Sprintf(
			"queue %s has no matching dead letter with id %.64q; fairlead dead list shows the existing ones", s.Queue.Name, request.ID)}
	}
	return &r.result, err
}

// retry holds the state of one call of [Service.Retry].
type retry struct {
	*Service
	level      *int
	restart    bool   // the new jobs start without steps
	reportJobs bool   // the caller wants the sequences of the new jobs
	next       uint64 // the position after the last dead letter that byFilter has tried
	left       int    // how many more dead letters byFilter may examine
	result     api.DeadRetried
	backlog    backlog
}

// bySequence retries the dead letters of the jobs with the given sequence numbers, and records the results in r. Once
// the queue is full or NATS is down, it reports the remaining ones as failed without trying them.
func (r *retry) bySequence(ctx context.Context, seqs []uint64) {
	for i, seq := range seqs {
		r.AwaitBackups(ctx)
		d, err := r.Broker.Dead.Get(ctx, r.Queue.Name, seq)
		if err == nil {
			err = r.loadIDStatus(ctx, []*deadletters.Letter{d})
		}
		if err != nil {
			err = r.letterError(seq, err)
		} else {
			err = r.retryWithRoom(ctx, d)
		}
		if err != nil && r.recordFailure(seq, err) {
			for _, untried := range seqs[i+1:] {
				r.recordFailure(untried, err)
			}
			return
		}
	}
}

// byFilter retries the dead letters that match the request's filters, in order. It stops early if the queue is full. If
// an error occurs after some progress, byFilter sets the result's Next cursor and returns nil. The caller then learns
// what was done, and gets the error from its next call.
//
// It goes on with the jobs that had already failed at the first call, but were still waiting to become dead letters.
func (r *retry) byFilter(ctx context.Context, request api.DeadRetry) error {
	filter := deadletters.FilterOf(request.Query())
	filter.SkipRevived = filter.Reason != api.DeadRevived
	r.findBacklog(ctx, request)
	last, err := r.lastPosition(ctx, request)
	r.next, r.left = request.From, cmp.Or(request.Max, math.MaxInt)
	complete := false
	if err == nil {
		complete, err = r.retryUpTo(ctx, filter, last)
	}
	if complete && !r.backlog.failedUntil.IsZero() {
		complete, err = r.retryBacklog(ctx, filter)
	}
	switch {
	case complete:
		return nil
	case r.next == request.From:
		return r.BrokerError(err)
	}
	r.result.Next, r.result.Until, r.result.FailedUntil = r.next, last, r.backlog.failedUntil
	return nil
}

// retryUpTo retries the matching dead letters from r.next to the position last. complete is false if it has stopped early.
func (r *retry) retryUpTo(ctx context.Context, filter deadletters.Filter, last uint64) (complete bool, err error) {
	for r.next <= last {
		if r.left == 0 {
			return false, nil
		}
		page, err := r.findUpTo(ctx, filter, r.next, last, min(r.left, pageSize))
		if err != nil {
			return false, err
		}
		if len(page) == 0 {
			r.next = last + 1
			break
		}
		r.left -= len(page)
		if stop, err := r.retryPage(ctx, page); stop {
			return r.next > last && r.backlog.failedUntil.IsZero(), err
		}
	}
	return true, nil
}

// lastPosition returns the stream position at which a retry of dead letters must stop. Dead letters after that position
// are skipped, because they might be jobs that were just retried and have failed again.
//
// The position also excludes jobs that died after request.DiedUntil. That is necessary because a client that continues
// the retry sends only the position, and not the time.
func (r *retry) lastPosition(ctx context.Context, request api.DeadRetry) (uint64, error) {
	if request.Until != 0 || !request.FailedUntil.IsZero() {
		return request.Until, nil
	}
	last, err := r.Broker.Dead.Last(ctx, r.Queue.Name)
	if err != nil || request.DiedUntil.IsZero() {
		return last, err
	}
	tooLate := deadletters.FilterOf(api.DeadQuery{Key: request.Key, Since: request.DiedUntil.Add(time.Nanosecond)})
	first, err := r.Broker.Dead.Page(ctx, r.Queue.Name, tooLate, request.From, 1)
	if len(first) > 0 {
		last = min(last, first[0].Position-1)
	}
	return last, err
}

// retryPage retries the dead letters in page, and advances r.next past them. stop is true if the retry must end early,
// for example because the queue is full.
func (r *retry) retryPage(ctx context.Context, page []*deadletters.Letter) (stop bool, err error) {
	for batch := range slices.Chunk(page, batchSize) {
		r.AwaitBackups(ctx)
		letters, err := r.load(ctx, batch)
		if err != nil {
			return true, err
		}
		for _, d := range letters {
			r.next = d.Position + 1
			err := r.retryWithRoom(ctx, d)
			if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code == api.CodeNotFound {
				continue // like a letter that had gone before it was loaded
			}
			if err != nil && (r.recordFailure(d.Seq, err) || len(r.result.Failed) >= maxFailures) || r.backlog.isCallOver() {
				return true, nil
			}
		}
		r.next = batch[len(batch)-1].Position + 1
	}
	return false, nil
}

// load reads the listed dead letters again with their payloads, and fetches the status of their ids. It omits letters
// that no longer exist.
func (r *retry) load(ctx context.Context, listed []*deadletters.Letter) ([]*deadletters.Letter, error) {
	letters := make([]*deadletters.Letter, len(listed))
	var reads errgroup.Group
	for i, d := range listed {
		reads.Go(func() (err error) {
			letters[i], err = r.Broker.Dead.At(ctx, r.Queue.Name, d.Position)
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	letters = slices.DeleteFunc(letters, func(d *deadletters.Letter) bool { return d == nil })
	return letters, r.loadIDStatus(ctx, letters)
}

// loadIDStatus asks the queue's leader whether a newer job has been published with the id of each dead letter. It
// stores each answer in the letter's Standing field.
func (r *retry) loadIDStatus(ctx context.Context, letters []*deadletters.Letter) error {
	if !slices.ContainsFunc(letters, func(d *deadletters.Letter) bool { return d.ID != "" }) {
		return nil
	}
	holders := make([]queue.Holder, len(letters))
	for i, d := range letters {
		holders[i] = d.Holder()
	}
	standings, err := r.Broker.Standings(ctx, r.Queue.Name, holders)
	for i, standing := range standings {
		letters[i].Standing = standing
	}
	return err
}

// retryLetter puts one dead letter back into the queue. It fails if a newer job has taken the letter's id.
func (r *retry) retryLetter(ctx context.Context, d *deadletters.Letter) error {
	if d.Superseded {
		return &api.Error{Code: api.CodeReplaced, Message: fmt.Sprintf(
			"a newer job with id %.64q has replaced the failed job, so the failed job cannot be retried. To delete the dead letter, run fairlead dead purge %s %d", d.ID, r.Queue.Name, d.Seq)}
	}
	if r.restart || r.Queue.Steps == nil {
		d.StepsOf = ""
	} else if err := r.KeepSteps(ctx, d); errors.Is(err, stepstore.ErrFull) {
		return &api.Error{Code: api.CodeQueueFull, Reason: stepstore.LimitBytes, Message: fmt.Sprintf(
			"the stream for the steps of queue %s is full: raise storage.step_bytes, or retry with --restart to drop the job's steps", r.Queue.Name)}
	} else if errors.Is(err, stepstore.ErrDropped) {
		return &api.Error{Code: api.CodeStepsDeleted, Message: fmt.Sprintf(
			"the job's steps were deleted to make room (storage.step_bytes), so a retry would run them again. If that is safe, run fairlead dead retry %s %d --restart", r.Queue.Name, d.Seq)}
	} else if err != nil {
		return r.letterError(d.Seq, err)
	}
	receipt, err := r.Broker.RetryDead(ctx, &r.Queue, d, r.level)
	if errors.Is(err, broker.ErrIDHeld) {
		return &api.Error{Code: api.CodeReplaced, Message: fmt.Sprintf(
			"a newer job with id %.64q has not ended. Retry this dead letter after that job ends, or delete the dead letter with fairlead dead purge %s %d", d.ID, r.Queue.Name, d.Seq)}
	}
	if err != nil {
		return r.PublishError(err)
	}
	r.result.Retried++
	if r.reportJobs {
		r.result.Jobs = append(r.result.Jobs, api.RetriedJob{Dead: d.Seq, Seq: receipt.Seq})
	}
	r.Stored(receipt)
	return nil
}

// recordFailure adds a failure to the result, and reports whether the next dead letter would fail for the same reason.
func (r *retry) recordFailure(seq uint64, err error) (stop bool) {
	refusal := asAPIError(err)
	r.result.Failed = append(r.result.Failed, api.DeadFailed{Seq: seq, Error: refusal})
	switch refusal.Code {
	case api.CodeQueueFull:
		return !wire.IsTenantLimit(refusal.Reason) // other tenants may have room
	case api.CodeBroker, api.CodeOutcomeUnknown:
		return true
	}
	return false
}
