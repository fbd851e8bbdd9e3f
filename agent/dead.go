package agent

import (
	"context"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/internal/service/admin/repair"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
)

// repairs returns the service for a queue's dead letters.
func (e engine) repairs(queue string) *repair.Service {
	def, _ := e.group.Definition(queue)
	return &repair.Service{
		Broker: e.client, Queue: def, BrokerError: apierror.Broker,
		PublishError: func(err error) error { return apierror.Publish(queue, err) },
		Stored:       func(r broker.Receipt) { e.stored(queue, r, nil) },
	}
}

func (e engine) Dead(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadList, error) {
	return e.repairs(queue).List(ctx, q)
}

func (e engine) DeadSummary(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadSummary, error) {
	return e.repairs(queue).Summary(ctx, q)
}

func (e engine) DeadLetter(ctx context.Context, queue string, seq uint64) (*api.DeadLetter, error) {
	return e.repairs(queue).Get(ctx, seq)
}

func (e engine) RetryDead(ctx context.Context, queue string, r api.DeadRetry, level *int) (*api.DeadRetried, error) {
	return e.repairs(queue).Retry(ctx, r, level)
}

func (e engine) DropDead(ctx context.Context, queue string, seq uint64) error {
	if err := e.repairs(queue).Drop(ctx, seq); err != nil {
		return err
	}
	e.log.Info("a dead letter was dropped", "queue", queue, "seq", seq)
	return nil
}

func (e engine) PurgeDead(ctx context.Context, queue string) (*api.DeadPurged, error) {
	n, err := e.client.Dead.Purge(ctx, queue)
	if err != nil {
		return nil, apierror.Broker(err)
	}
	e.log.Info("the dead letters of a queue were purged", "queue", queue, "messages", n)
	return &api.DeadPurged{Purged: n}, nil
}

func (e engine) PurgeDeadOf(ctx context.Context, queue, key string) (*api.DeadPurged, error) {
	n, err := e.client.Dead.PurgeOf(ctx, queue, key)
	if err != nil {
		return nil, apierror.Broker(err)
	}
	e.log.Info("the dead letters of a tenant were purged", "queue", queue, "key", key, "messages", n)
	return &api.DeadPurged{Purged: n}, nil
}

func (e engine) PurgeDeadMatching(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadPurged, error) {
	result, err := e.repairs(queue).Purge(ctx, q)
	if result.Purged == 0 {
		return result, err
	}
	e.log.Info("dead letters that match a filter were purged", "queue", queue, "messages", result.Purged)
	if failure, ok := errors.AsType[*api.Error](err); ok {
		partial := *failure
		partial.Message += fmt.Sprintf("; %d dead letters were deleted before that", result.Purged)
		return nil, &partial
	}
	return result, err
}
