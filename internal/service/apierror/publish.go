package apierror

import (
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Publish converts an error from publishing a job into an API error.
func Publish(queue string, err error) error {
	full, isFull := errors.AsType[*wire.FullError](err)
	switch {
	case err == nil:
		return nil
	case isFull && full.Reason == delays.LimitPerKey:
		return &api.Error{Code: api.CodeQueueFull, Reason: full.Reason, Message: fmt.Sprintf(
			"this tenant has reached its limit of delayed jobs in queue %s (%s). Publish again when some of those jobs are due, or raise the limit", queue, full.Reason)}
	case isFull && full.Reason == wire.FullShare:
		what, advice := "jobs", "have ended, or raise the queue's limits"
		if errors.As(err, new(*delays.FullError)) {
			what, advice = "delayed jobs", "are due, or raise storage.delayed_bytes"
		}
		if full.ByCount {
			advice += ". " + wire.CountShareAdvice
		}
		return &api.Error{Code: api.CodeQueueFull, Reason: full.Reason, Message: fmt.Sprintf(
			"this tenant holds its share of the storage for %s in queue %s (fair_share.storage). Publish again when some of its jobs %s", what, queue, advice)}
	case isFull && errors.As(err, new(*delays.FullError)):
		return &api.Error{Code: api.CodeQueueFull, Reason: full.Reason, Message: fmt.Sprintf(
			"the stream of delayed jobs of queue %s has no capacity for this job (%s). Publish the job again later, or raise that stream's limit", queue, full.Reason)}
	case isFull:
		return &api.Error{Code: api.CodeQueueFull, Reason: full.Reason, Message: fullMessage(queue, full.Reason)}
	case errors.Is(err, wire.ErrTooLarge):
		return &api.Error{Code: api.CodePayloadTooLarge, Message: err.Error() + ": send a smaller payload, or raise max_payload of the NATS server, and restart the agent. If the server is embedded, raise the queue's limits.max_payload instead"}
	case errors.Is(err, wire.ErrOutcomeUnknown):
		return outcomeUnknown(err, `the job may have been stored. You can safely publish the job again if it has a Fairlead-Id and its Fairlead-Dedup is not "none"`)
	case errors.Is(err, delays.ErrUnsupported):
		return &api.Error{Code: api.CodeBroker, Message: err.Error()}
	case errors.Is(err, delays.ErrNoStream):
		return streamUnavailable("delayed jobs", queue)
	case errors.Is(err, wire.ErrNobody):
		return streamUnavailable("jobs", queue)
	}
	return Broker(err)
}

// streamUnavailable returns the API error for a publish that no stream answered. The message lists all possible causes,
// because asking NATS for the actual cause would delay every failed publish.
func streamUnavailable(what, queue string) error {
	return &api.Error{Code: api.CodeBroker, Message: fmt.Sprintf("NATS is reachable, but the stream for the %s of queue %s is unavailable. "+
		"Either the stream does not exist, or it has no leader at the moment, or JetStream is not enabled. Try again. If this continues, run fairlead validate --connect", what, queue)}
}

func fullMessage(queue, reason string) string {
	if reason == "lower_than_all" {
		return fmt.Sprintf("queue %s is full (%s), and every waiting job has a higher priority than this one. Publish the job again later, or with a higher priority", queue, reason)
	}
	if reason == "max_bytes" {
		return fmt.Sprintf("queue %s has no capacity for this job (%s). Publish again later. If the job is larger than the whole limit, raise the limit", queue, reason)
	}
	return fmt.Sprintf("queue %s is full (%s): publish again later, or raise the limit", queue, reason)
}

// Emit converts an error from emitting an event into an API error.
func Emit(err error) error {
	switch {
	case errors.Is(err, wire.ErrTooLarge):
		return tooLargeForServer(err)
	case errors.Is(err, wire.ErrOutcomeUnknown):
		return outcomeUnknown(err, "the event may have been stored. You can safely emit the event again if it has a Fairlead-Id")
	case errors.Is(err, streams.ErrNoEventStream), errors.Is(err, streams.ErrNotChanged):
		return &api.Error{Code: api.CodeBroker, Message: err.Error()}
	case errors.Is(err, wire.ErrNobody):
		return &api.Error{Code: api.CodeBroker, Message: "the event stream is unavailable, so the event was not stored. Try again. If this continues, run fairlead validate --connect"}
	}
	return Broker(err)
}

// Broadcast converts an error from sending a broadcast into an API error.
func Broadcast(err error) error {
	switch {
	case errors.Is(err, wire.ErrTooLarge):
		return tooLargeForServer(err)
	case errors.Is(err, wire.ErrOutcomeUnknown):
		return outcomeUnknown(err, "subscribers may have received the broadcast")
	}
	return Broker(err)
}
