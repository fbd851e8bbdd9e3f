package client

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"syscall"

	"github.com/fairlead/fairlead/agent/api"
)

// Error is an error response from the agent. It has a machine-readable code, such as queue_full, and a message that
// says what to do.
type Error = api.Error

var (
	// ErrNoAgent is returned when no agent is listening on the socket. The request was not sent.
	ErrNoAgent = errors.New("no agent answers here")

	// ErrConnectionLost is returned when the connection broke, or the agent violated the protocol, before the response
	// was complete. The request may or may not have taken effect.
	ErrConnectionLost = errors.New("the agent went away before it answered")

	// ErrAnswerTooLarge is returned when a response exceeds MaxAnswer. The jobs in such a response stay assigned to
	// this client until their leases or its session end. Pull fewer jobs at a time.
	ErrAnswerTooLarge = errors.New("the answer is too large")

	// ErrNotSocket is returned by ParseSocket for an address that cannot name a Unix socket.
	ErrNotSocket = errors.New("not the address of a Unix socket")
)

// transportError converts a network error to one of this package's errors, or to the context's cause if ctx has ended.
// The message includes the socket's path, because a wrong path is the usual cause.
func (c *Client) transportError(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return fmt.Errorf("client: %s: %w", c.Socket(), cause)
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || errors.Is(err, ErrAnswerTooLarge) {
		return fmt.Errorf("client: %s: %w", c.Socket(), err)
	}
	var op *net.OpError
	if !errors.As(err, &op) || op.Op != "dial" {
		return fmt.Errorf("client: %s: %w (%w)", c.Socket(), ErrConnectionLost, err)
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("client: %s: this user may not open the socket (%w). For the app socket, check listen.mode in the agent's configuration. For the admin socket, run as the agent's user", c.Socket(), err)
	case errors.Is(err, syscall.ENOENT), errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ENOTSOCK),
		errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("client: %s: %w: start one (fairlead run --dev), or set FAIRLEAD_SOCKET to its socket", c.Socket(), ErrNoAgent)
	}
	return fmt.Errorf("client: %s: %w: %w", c.Socket(), ErrNoAgent, err)
}

// protocolError returns the error for a response that violates the protocol. It wraps ErrConnectionLost, because the
// outcome of the request is unknown.
func (c *Client) protocolError(format string, args ...any) error {
	return fmt.Errorf("client: %s: %w (%w)", c.Socket(), ErrConnectionLost, fmt.Errorf(format, args...))
}
