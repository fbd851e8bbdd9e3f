package wire

import (
	"context"
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"
)

func TestSilenceIsToldFromARefusal(t *testing.T) {
	for _, err := range []error{
		ErrOutcomeUnknown, ErrUnavailable, Translate(nats.ErrConnectionReconnecting), Translate(context.DeadlineExceeded),
	} {
		if !Unanswered(fmt.Errorf("wrapped: %w", err)) {
			t.Errorf("%q counts as an answer", err)
		}
	}
	for _, err := range []error{
		nil, ErrNobody, ErrNoJetStream, ErrTooLarge, ErrConflict, Translate(nats.ErrNoResponders),
		&RefusedError{Code: 10023}, &APIError{ErrCode: 10008}, &APIError{ErrCode: CodeStreamNotFound},
		&NotPermittedError{}, &FullError{Reason: FullBytes},
	} {
		if Unanswered(err) {
			t.Errorf("%q counts as silence", err)
		}
	}
}
