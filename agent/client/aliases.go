// Package client forwards to [github.com/fairlead/fairlead/client], for programs that use the client's original import
// path. New programs should import that package, which also has the worker.
package client

import "github.com/fairlead/fairlead/client"

// Aliases of the types in the top-level package.
type (
	BatchLine    = client.BatchLine
	Client       = client.Client
	Format       = client.Format
	Message      = client.Message
	PeekRequest  = client.PeekRequest
	PullRequest  = client.PullRequest
	PullResult   = client.PullResult
	PurgeRequest = client.PurgeRequest
	Session      = client.Session
)

// Constants of the top-level package.
const (
	DefaultSocket = client.DefaultSocket
	MaxAnswer     = client.MaxAnswer
	Frames        = client.Frames
	NDJSON        = client.NDJSON
)

// These variables hold the errors of the top-level package, so errors.Is matches them under either import path.
var (
	ErrNoAgent        = client.ErrNoAgent
	ErrConnectionLost = client.ErrConnectionLost
	ErrAnswerTooLarge = client.ErrAnswerTooLarge
	ErrNotSocket      = client.ErrNotSocket
)

// New calls [client.New].
func New(path string) *Client { return client.New(path) }

// ParseSocket calls [client.ParseSocket].
func ParseSocket(address string) (string, error) { return client.ParseSocket(address) }

// IsRetryable calls [client.IsRetryable].
func IsRetryable(err error) bool { return client.IsRetryable(err) }
