package apierror

import (
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/bucket"
	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/controls"
	"github.com/fairlead/fairlead/internal/records/recurring"
)

// Control converts an error from setting a pause, a weight or a plan into an API error.
func Control(err error) error {
	switch {
	case errors.Is(err, wire.ErrOutcomeUnknown):
		return outcomeUnknown(err, "the change may have been stored; repeating the call is safe")
	case errors.Is(err, controls.ErrTooManyKinds):
		return &api.Error{Code: api.CodeBadRequest, Message: err.Error() + ": resume one of them, or pause the whole queue"}
	case errors.Is(err, controls.ErrNoRoom):
		return bucketFull(err.Error())
	case errors.Is(err, wire.ErrQueueFull):
		return bucketFull("the coordination bucket is full")
	case errors.Is(err, bucket.ErrUnusable):
		return &api.Error{Code: api.CodeBroker, Message: "the change cannot be stored in the coordination bucket (" + err.Error() + "): if this continues, " + wire.MissingAdvice}
	}
	return Broker(err)
}

func bucketFull(why string) error {
	return &api.Error{Code: api.CodeBroker, Reason: "bucket_full", Message: why + ": raise coordination.max_bytes, or unset plans and weights that are not needed"}
}

// Purge converts the error that interrupted a purge into an API error. The message says how many jobs were removed
// before the error.
func Purge(err error, removed int) error {
	var e *api.Error
	if errors.Is(err, wire.ErrOutcomeUnknown) {
		e = outcomeUnknown(err, "try again")
	} else if !errors.As(Broker(err), &e) {
		return err
	}
	return &api.Error{Code: e.Code, Message: fmt.Sprintf("%s (%d jobs were removed before the error)", e.Message, removed)}
}

// Delayed converts an error from listing or cancelling delayed jobs into an API error.
func Delayed(queue string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, wire.ErrOutcomeUnknown):
		return outcomeUnknown(err, "the job may have been cancelled; cancel it again to be sure")
	case errors.Is(err, wire.ErrStreamMissing):
		return noDelayedStream(queue)
	}
	return Broker(err)
}

func noDelayedStream(queue string) error {
	return &api.Error{Code: api.CodeBroker, Message: fmt.Sprintf("queue %s has no stream for delayed jobs: %s", queue, wire.MissingAdvice)}
}

// Schedule converts an error from a [recurring.Store] into an API error.
func Schedule(def *config.Queue, err error) error {
	switch {
	case errors.Is(err, recurring.ErrTooMany):
		return &api.Error{Code: api.CodeQueueFull, Reason: "max_schedules_per_key", Message: fmt.Sprintf(
			"this tenant already has the maximum of %d schedules in queue %s: delete one, or raise limits.max_schedules_per_key", def.Limits.MaxSchedulesPerKey, def.Name)}
	case errors.Is(err, wire.ErrQueueFull):
		return &api.Error{Code: api.CodeQueueFull, Reason: "schedule_bytes", Message: fmt.Sprintf(
			"queue %s has no capacity for more schedules: delete some schedules, or raise storage.schedule_bytes", def.Name)}
	case errors.Is(err, wire.ErrTooLarge):
		return tooLargeForServer(err)
	case errors.Is(err, wire.ErrOutcomeUnknown):
		return outcomeUnknown(err, "the schedule may have been changed; repeating the call is safe")
	case errors.Is(err, wire.ErrConflict):
		return &api.Error{Code: api.CodeOverloaded, Message: "too many calls are changing this tenant's schedules at once: try again"}
	case errors.Is(err, recurring.ErrStreamLost), errors.Is(err, streams.ErrNoScheduleStream):
		return &api.Error{Code: api.CodeBroker, Message: err.Error()}
	}
	return Broker(err)
}

// PartialErase converts the error that interrupted the erasure of a tenant into an API error, which tells the caller to
// erase the tenant again.
func PartialErase(err error) error {
	var e *api.Error
	if !errors.As(Broker(err), &e) {
		return err
	}
	return &api.Error{Code: e.Code, Message: e.Message + "; the tenant is only partly erased: erase it again"}
}
