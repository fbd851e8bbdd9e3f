package apierror

import (
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/counters"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Broker converts a general broker error, such as a lost connection, into an [api.Error]. If err is nil or already an
// API error, it is returned unchanged.
func Broker(err error) error {
	var e *api.Error
	var refused *wire.RefusedError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &e):
		return err
	case errors.Is(err, names.ErrInvalidKey):
		return &api.Error{Code: api.CodeInvalidKey, Message: err.Error()}
	case errors.Is(err, wire.ErrStreamMissing), errors.Is(err, wire.ErrSubscriptionLimit), errors.As(err, new(*wire.NotPermittedError)):
		return &api.Error{Code: api.CodeBroker, Message: err.Error()}
	case errors.As(err, &refused):
		return refusedWriteError(refused)
	case errors.Is(err, wire.ErrStoreFull):
		return &api.Error{Code: api.CodeBroker, Reason: counters.StoreFull, Message: "nothing was stored: " + err.Error()}
	case errors.As(err, new(*wire.ExplainedError)):
		return &api.Error{Code: api.CodeBroker, Message: err.Error() + "; try again in a moment"}
	}
	return &api.Error{Code: api.CodeBroker, Message: "NATS cannot be reached now; try again in a moment (" + err.Error() + ")"}
}

// refusedWriteError returns the API error for a write that JetStream refused. The code is never queue_full, because a
// full store affects all queues.
func refusedWriteError(r *wire.RefusedError) error {
	why := fmt.Sprintf("%s, JetStream error %d", r.Description, r.Code)
	if errors.Is(r, wire.ErrStoreFull) {
		return &api.Error{
			Code: api.CodeBroker, Reason: counters.StoreFull,
			Message: "JetStream's store is full (" + why + "), and nothing was stored. Publish again later, or give JetStream more storage. To add storage, raise max_file_store of the server, or the account's limit. If the server is embedded, free space on its disk",
		}
	}
	return &api.Error{Code: api.CodeBroker, Message: "JetStream refused to store this (" + why + "); nothing was stored. See the log of the NATS server, and try again"}
}

func tooLargeForServer(err error) error {
	return &api.Error{Code: api.CodePayloadTooLarge, Message: err.Error() + ": send a smaller payload, or raise max_payload of the NATS server, and restart the agent"}
}

// outcomeUnknown returns the API error for a write that may or may not have been stored. The message gives the cause,
// followed by advice.
func outcomeUnknown(err error, advice string) *api.Error {
	cause := "NATS did not answer in time"
	if explained, ok := errors.AsType[*wire.ExplainedError](err); ok {
		cause = explained.Error()
	}
	return &api.Error{Code: api.CodeOutcomeUnknown, Message: cause + ": " + advice}
}
