// Package leases forwards to [github.com/fairlead/fairlead/leases], which holds the implementation and its documentation.
// The types are aliases, so a program can mix both import paths.
package leases

import (
	"time"

	"github.com/fairlead/fairlead/leases"
)

// Aliases of the types in the top-level package.
type (
	Action     = leases.Action
	ActionKind = leases.ActionKind
	Bucket     = leases.Bucket
	Config     = leases.Config
	Event      = leases.Event
	Jitter     = leases.Jitter
	Machine    = leases.Machine
	Peer       = leases.Peer
	Reason     = leases.Reason
	Record     = leases.Record
	Runner     = leases.Runner
	Seen       = leases.Seen
	Status     = leases.Status
)

// MaxTTL is [leases.MaxTTL].
const MaxTTL = leases.MaxTTL

// The values of [ActionKind].
const (
	Read     = leases.Read
	Write    = leases.Write
	Begin    = leases.Begin
	End      = leases.End
	HandOver = leases.HandOver
	Keep     = leases.Keep
)

// The values of [Reason].
const (
	Expired    = leases.Expired
	Replaced   = leases.Replaced
	Vanished   = leases.Vanished
	HandedOver = leases.HandedOver
	Released   = leases.Released
)

// These variables hold the errors of the top-level package, so errors.Is matches them under either import path.
var (
	ErrGone        = leases.ErrGone
	ErrNotReleased = leases.ErrNotReleased
)

// New calls [leases.New].
func New(cfg Config, jitter Jitter, now time.Time) *Machine {
	return leases.New(cfg, jitter, now)
}

// Run calls [leases.Run].
func Run(b Bucket, key string, cfg Config, notify func(Action)) *Runner {
	return leases.Run(b, key, cfg, notify)
}
