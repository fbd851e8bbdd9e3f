package streams

import (
	"errors"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

func TestASizeThatDoesNotFitNamesItsSetting(t *testing.T) {
	z := size{"storage.history_bytes", 1 << 30, historyBytes}
	for refusal, advised := range map[error]bool{
		&jetstream.APIError{ErrorCode: codeNoStorage}:      true,
		&wire.APIError{ErrCode: codeNoMemory}:              true,
		&jetstream.APIError{ErrorCode: codeStreamTooLarge}: true,
		&jetstream.APIError{ErrorCode: codeNoPeers, Description: "no suitable peers for placement, insufficient storage"}: true,
		&jetstream.APIError{ErrorCode: codeNoPeers, Description: "no suitable peers for placement, peer offline"}:         false,
		wire.ErrUnavailable: false,
	} {
		err := z.explain(refusal, z.configured)
		if !errors.Is(err, refusal) || strings.Contains(err.Error(), "lower storage.history_bytes") != advised {
			t.Errorf("%v became %v", refusal, err)
		}
	}
}
