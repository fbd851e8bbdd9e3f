package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
)

// ErrUnknownKind is wrapped by the error that [Mux.Run] returns if it has no handler for a job's kind.
var ErrUnknownKind = errors.New("client: no handler")

// Mux maps each job kind to its Handler. The key "" matches jobs without a kind. Pass the Run method to Work, and do
// not modify the map afterwards.
type Mux map[string]Handler

// Run calls the handler for the job's kind. A job of an unknown kind fails its attempt with ErrUnknownKind. It is not rejected, because
// during a rolling deploy a newer worker may know the kind.
func (mux Mux) Run(ctx context.Context, m *Message) error {
	switch handler := mux[m.Kind]; {
	case handler != nil:
		return handler(ctx, m)
	case m.Kind == "":
		return fmt.Errorf("%w for jobs without a kind", ErrUnknownKind)
	}
	return fmt.Errorf("%w for the kind %q", ErrUnknownKind, m.Kind)
}

// JSON returns a Handler that decodes each payload into a new T with encoding/json, and passes it to handle.
//
// If the payload is not JSON, the job is rejected, because no retry can succeed. If the JSON does not fit T, only the
// attempt fails, because a newer worker may use a different type.
func JSON[T any](handle func(ctx context.Context, m *Message, payload T) error) Handler {
	return func(ctx context.Context, m *Message) error {
		var payload T
		err := json.Unmarshal(m.Data, &payload)
		switch {
		case err == nil:
			return handle(ctx, m, payload)
		case !json.Valid(m.Data):
			return Reject(fmt.Errorf("client: the payload is not JSON: %w", err))
		}
		return fmt.Errorf("client: the payload does not fit %T: %w", payload, err)
	}
}
