package apierror

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

func TestAnErrorBeginsWithItsRealCause(t *testing.T) {
	for _, c := range []struct {
		err    error
		code   api.Code
		begins string
	}{
		{wire.ErrUnavailable, api.CodeBroker, "NATS cannot be reached"},
		{wire.Explain(wire.ErrUnavailable, "%d replicas are behind", 2), api.CodeBroker, "2 replicas are behind; try again"},
		{wire.ErrOutcomeUnknown, api.CodeOutcomeUnknown, "NATS did not answer in time: the job may have been stored"},
		{fmt.Errorf("line 3: %w", wire.Explain(wire.ErrOutcomeUnknown, "there is no leader")), api.CodeOutcomeUnknown, "there is no leader: the job may have been stored"},
	} {
		got, _ := errors.AsType[*api.Error](Publish("q", c.err))
		if got == nil || got.Code != c.code || !strings.HasPrefix(got.Message, c.begins) {
			t.Errorf("%v became %v, want %s with %q", c.err, got, c.code, c.begins)
		}
	}
}
