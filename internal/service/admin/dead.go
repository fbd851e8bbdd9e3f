package admin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/service/apierror"
	"github.com/fairlead/fairlead/internal/service/repair"
)

// maxLeaderWait limits how long a retry waits for the leader, because dead letters can be retried without one.
const maxLeaderWait = 2 * time.Second

// deadLetters returns a [repair.Service] for the dead letters of a queue.
func (svc *Service) deadLetters(queue string) *repair.Service {
	def, _ := svc.node.Group.Definition(queue)
	return &repair.Service{
		Broker: svc.node.Client, Queue: def, Queues: svc.node.Group.Definitions, BrokerError: apierror.Broker,
		PublishError: func(err error) error { return apierror.Publish(queue, err) },
		Stored:       func(r broker.Receipt) { svc.publisher.AnnounceStored(queue, r, nil) },
		Publish: func(ctx context.Context, p broker.Publication) (broker.Receipt, error) {
			return svc.publisher.Publish(ctx, queue, p)
		},
		PublishAsync: func(p broker.Publication, done func(broker.Receipt, error)) {
			svc.publisher.PublishAsync(queue, p, done)
		},
		AskAboutFailed: func(ctx context.Context, q leader.FailedQuery) *leader.FailedAnswer {
			ctx, cancel := context.WithTimeout(ctx, maxLeaderWait)
			defer cancel()
			if answer, err := svc.node.AskLeader(ctx, queue, leader.Do{Failed: &q}); err == nil {
				return answer.Failed
			}
			return nil
		},
		AwaitBackups: svc.node.AwaitBackups,
		KeepSteps: func(ctx context.Context, d *deadletters.Letter) error {
			return svc.steps.WithRoom(ctx, queue, func() error { return svc.node.Client.KeepSteps(ctx, d) })
		},
	}
}

// Dead returns a page of the dead letters that match q, without their payloads, the oldest first.
func (svc *Service) Dead(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadList, error) {
	return svc.deadLetters(queue).List(ctx, q)
}

// DeadSummary groups the dead letters that match q by job kind and error pattern.
func (svc *Service) DeadSummary(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadSummary, error) {
	return svc.deadLetters(queue).Summary(ctx, q)
}

// DeadLetter returns the dead letter of job seq, including its payload.
func (svc *Service) DeadLetter(ctx context.Context, queue string, seq uint64) (*api.DeadLetter, error) {
	d, err := svc.deadLetters(queue).Get(ctx, seq)
	if err == nil {
		d.StepsNote = svc.stepsNote(ctx, queue, d.Key, seq)
	}
	return d, err
}

// stepsNote says if a ring has deleted the steps of a failed job. It returns "" if it has not, or if that cannot be read.
func (svc *Service) stepsNote(ctx context.Context, queue, key string, seq uint64) string {
	if def, _ := svc.node.Definition(queue); def.Steps != nil {
		if dropped, _ := svc.node.Client.Steps(queue).WereDropped(ctx, key, seq); dropped {
			return "its steps were deleted to make room for those of running jobs (storage.step_bytes), so it can only be restarted from the beginning"
		}
	}
	return ""
}

// RetryDead puts the dead letters that r selects back into their queue. If the level argument is not nil, it sets their
// priority level.
func (svc *Service) RetryDead(ctx context.Context, queue string, r api.DeadRetry, level *int) (*api.DeadRetried, error) {
	return svc.deadLetters(queue).Retry(ctx, r, level)
}

// Rerun publishes one copy of the done job that r selects.
func (svc *Service) Rerun(ctx context.Context, queue string, r api.RerunRequest) (*api.Rerun, error) {
	done, err := svc.deadLetters(queue).Rerun(ctx, r)
	if err == nil && !done.Duplicate {
		svc.node.Log.Info("a done job was published again", "queue", queue, "seq", done.Of, "copy", done.Seq)
	}
	return done, err
}

// PlanRerun says which of the done jobs that q selects should run again. resume is the token of an interrupted run, or "".
func (svc *Service) PlanRerun(ctx context.Context, queue string, q api.JobQuery, resume string) (*api.RerunPlan, error) {
	return svc.deadLetters(queue).PlanRerun(ctx, q, resume)
}

// RerunBatch publishes a copy of each of the given done jobs, in order.
func (svc *Service) RerunBatch(ctx context.Context, queue string, batch api.RerunBatch) (*api.Reruns, error) {
	done, err := svc.deadLetters(queue).RerunBatch(ctx, batch)
	if err == nil {
		svc.node.Log.Info("done jobs were published again", "queue", queue, "token", batch.Token, "copies", len(done.Jobs), "failed", len(done.Failed))
	}
	return done, err
}

// DropDead deletes the dead letter of job seq.
func (svc *Service) DropDead(ctx context.Context, queue string, seq uint64) error {
	svc.node.AwaitBackups(ctx)
	if err := svc.deadLetters(queue).Drop(ctx, seq); err != nil {
		return err
	}
	svc.node.Log.Info("a dead letter was dropped", "queue", queue, "seq", seq)
	return nil
}

// PurgeDead deletes the dead letters that match q. If it fails partway, the error says how many were deleted.
func (svc *Service) PurgeDead(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadPurged, error) {
	result, err := svc.deadLetters(queue).Purge(ctx, q)
	if result.Purged == 0 && err != nil {
		return nil, err
	}
	switch q {
	case api.DeadQuery{}:
		svc.node.Log.Info("the dead letters of a queue were purged", "queue", queue, "messages", result.Purged)
	case api.DeadQuery{Key: q.Key}:
		svc.node.Log.Info("the dead letters of a tenant were purged", "queue", queue, "key", *q.Key, "messages", result.Purged)
	default:
		svc.node.Log.Info("dead letters that match a filter were purged", "queue", queue, "messages", result.Purged)
	}
	if failure, ok := errors.AsType[*api.Error](err); ok {
		partial := *failure
		partial.Message += fmt.Sprintf("; %d dead letters were deleted before that", result.Purged)
		return nil, &partial
	}
	return result, err
}
