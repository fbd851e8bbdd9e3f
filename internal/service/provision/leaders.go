package provision

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// leaderPatience is how long a starting agent waits for a leader's answer before it takes that leader for dead.
	leaderPatience = time.Second
	// leaderPoll is how often it asks a leader that is not ready to answer.
	leaderPoll = 50 * time.Millisecond
)

// checkLeaders makes the agent fail if one of its queues has a leader that is too old. It must succeed before the agent
// writes anything to NATS. Otherwise the agent could change a definition, or lead one queue and so keep the old agents
// from ever leading it again, and then exit.
func (r *Reconciler) checkLeaders(ctx context.Context) error {
	before := r.node.Client.Connection()
	if before.Embedded { // the server has only just started, so no queue has a leader
		return nil
	}
	if !before.Connected {
		return wire.Explain(wire.ErrUnavailable, "NATS is not connected")
	}
	checks, ctx := errgroup.WithContext(ctx)
	for _, q := range r.node.Settings().Queues {
		checks.Go(func() error { return r.checkLeader(ctx, q.Name) })
	}
	err := checks.Wait()
	if errors.Is(err, leader.ErrLeaderTooOld) {
		r.options.Fail(err)
	} else if after := r.node.Client.Connection(); !after.Connected || after.Reconnects != before.Reconnects {
		return wire.Explain(wire.ErrUnavailable, "the connection to NATS was broken")
	}
	return err
}

func (r *Reconciler) checkLeader(ctx context.Context, queue string) error {
	for {
		patience, cancel := context.WithTimeout(r.node.Life, leaderPatience)
		err := r.node.Member(queue).CheckLeader(patience)
		cancel()
		if err == nil {
			return nil
		}
		if !errors.Is(err, leader.ErrNoAnswer) {
			return fmt.Errorf("queue %s: %w", queue, err)
		}
		select {
		case <-time.After(leaderPoll):
		case <-ctx.Done():
			return fmt.Errorf("queue %s: its leader is not ready to tell its version", queue)
		}
	}
}
