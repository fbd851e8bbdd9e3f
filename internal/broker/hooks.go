package broker

import (
	"context"

	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Hooks are what a client needs from its agent. A command that only sets up or inspects streams leaves them nil. Set
// Lead, Room, Agents and BackupHold together.
type Hooks struct {
	// Lead sends a request to a queue's leader, and waits for the response. If the queue has no leader, it waits a few
	// seconds for one. No other hook may block.
	Lead func(ctx context.Context, queue string, d leader.Do) (*leader.Answer, error)
	// Room asks a queue's leader to free capacity for a publish. It calls done with nil if the leader does not respond.
	Room func(queue string, r leader.Room, done func(*leader.Answer))
	// Agents returns the number of live agents, among which the credits of [Shares] are divided.
	Agents func() int
	// Refusal returns an error while an external server must not get new jobs.
	Refusal func() error
	// BackupHold reports whether a running backup has asked the agents to remove no messages.
	BackupHold func() bool
	// Stuck is called if the embedded server gets stuck. The process must then exit.
	Stuck func(error)
}

// withDefaults returns the hooks, with those of a client without an agent in place of nil.
func (h Hooks) withDefaults() Hooks {
	if h.Lead == nil {
		h.Lead = func(context.Context, string, leader.Do) (*leader.Answer, error) { return nil, wire.ErrUnavailable }
		h.Room = func(_ string, _ leader.Room, done func(*leader.Answer)) { done(nil) }
		h.Agents, h.BackupHold = func() int { return 1 }, func() bool { return false }
	}
	if h.Refusal == nil {
		h.Refusal = func() error { return nil }
	}
	if h.Stuck == nil {
		h.Stuck = func(error) {}
	}
	return h
}
