package wire

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// Translate converts timeouts and the connection errors of nats.go into errors that match [ErrUnavailable]. It returns
// other errors unchanged.
func Translate(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrUnavailable) && errors.As(err, new(*ExplainedError)):
		return err // its text names a better cause
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, jetstream.ErrJetStreamNotEnabled):
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	case errors.Is(err, nats.ErrReconnectBufExceeded):
		return ErrUnavailable // nats.go returns this while it is disconnected
	case isConnectionError(err):
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return err
}

func isConnectionError(err error) bool {
	for _, e := range []error{
		nats.ErrNoResponders, nats.ErrTimeout, nats.ErrConnectionClosed, nats.ErrConnectionReconnecting, nats.ErrReconnectBufExceeded,
		nats.ErrNoServers, nats.ErrDisconnected, nats.ErrInvalidConnection,
	} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// Making translates the error of a request that creates or updates a stream. It works like [Translate], except that "no
// responders" becomes [ErrNoJetStream]. Such a request has no responders only if JetStream is not enabled.
func Making(err error) error {
	if errors.Is(err, nats.ErrNoResponders) || errors.Is(err, jetstream.ErrJetStreamNotEnabled) {
		return ErrNoJetStream
	}
	return Translate(err)
}
