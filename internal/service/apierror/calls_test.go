package apierror

import (
	"errors"
	"fmt"
	"maps"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/controls"
	"github.com/fairlead/fairlead/internal/records/recurring"
)

// A client decides by the code whether it may repeat a call, so every call must tell a refusal from an unknown outcome.
func TestEveryCallTellsARefusalFromAnUnknownOutcome(t *testing.T) {
	for name, c := range map[string]struct {
		convert func(error) error
		codes   map[error]api.Code // beside those that all calls share
	}{
		"publish": {func(err error) error { return Publish("q", err) }, map[error]api.Code{
			wire.ErrTooLarge: api.CodePayloadTooLarge, &wire.FullError{Reason: wire.FullBytes}: api.CodeQueueFull,
		}},
		"schedule": {func(err error) error { return Schedule(&config.Queue{}, err) }, map[error]api.Code{
			wire.ErrTooLarge: api.CodePayloadTooLarge, recurring.ErrTooMany: api.CodeQueueFull, wire.ErrQueueFull: api.CodeQueueFull, wire.ErrConflict: api.CodeOverloaded,
		}},
		"emit":      {Emit, map[error]api.Code{wire.ErrTooLarge: api.CodePayloadTooLarge}},
		"broadcast": {Broadcast, map[error]api.Code{wire.ErrTooLarge: api.CodePayloadTooLarge}},
		"control":   {Control, map[error]api.Code{controls.ErrTooManyKinds: api.CodeBadRequest, wire.ErrQueueFull: api.CodeBroker}},
		"purge":     {func(err error) error { return Purge(err, 3) }, nil},
		"delayed":   {func(err error) error { return Delayed("q", err) }, nil},
	} {
		codes := map[error]api.Code{
			wire.ErrOutcomeUnknown: api.CodeOutcomeUnknown, wire.ErrNobody: api.CodeBroker, wire.ErrStreamMissing: api.CodeBroker,
			names.ErrInvalidKey: api.CodeInvalidKey, &api.Error{Code: api.CodeUnknownJob}: api.CodeUnknownJob,
		}
		maps.Copy(codes, c.codes)
		for cause, want := range codes {
			if got, ok := errors.AsType[*api.Error](c.convert(fmt.Errorf("wrapped: %w", cause))); !ok || got.Code != want {
				t.Errorf("%s, %v: got %#v, want %s", name, cause, got, want)
			}
		}
		if err := c.convert(nil); err != nil {
			t.Errorf("%s: a success became %v", name, err)
		}
	}
}
