package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

const (
	quietTenants   = 10
	neighbourSlots = 8
	neighbourWork  = 4 * time.Millisecond
)

// ackAndPull acknowledges the jobs in finished, and pulls up to limit more in the same request. The caller knows that
// jobs are waiting, so an empty pull returns ErrCount.
func ackAndPull(ctx context.Context, app *client.Client, finished []api.Delivery, limit int) ([]api.Delivery, error) {
	got, err := app.Pull(ctx, client.PullRequest{Capsule: defaultName, Max: limit, Wait: stallTimeout, Settle: acks(finished)})
	if err != nil {
		return nil, err
	}
	if len(got.Deliveries) == 0 {
		return nil, ErrCount
	}
	return got.Deliveries, nil
}

func acks(finished []api.Delivery) []api.Settlement {
	all := make([]api.Settlement, len(finished))
	for i := range finished {
		all[i] = api.Settlement{Token: finished[i].Token, Result: api.Ack}
	}
	return all
}

// measurePulls measures how long it takes to pull a single job from a backlog of c.waiting jobs.
func (b *bench) measurePulls(ctx context.Context, c Case) (r Result, err error) {
	err = b.withAgents(ctx, c, func(apps []*client.Client) (err error) {
		if err := b.publish(ctx, apps[0], c, c.waiting); err != nil {
			return err
		}
		var held []api.Delivery
		all := make([]time.Duration, min(b.Samples, c.waiting))
		for i := range all {
			began := time.Now()
			if held, err = ackAndPull(ctx, apps[0], held, 1); err != nil {
				return err
			}
			all[i] = time.Since(began)
		}
		r = b.recordLatencies(c, all)
		_, err = apps[0].Settle(ctx, acks(held))
		return err
	})
	return r, err
}

// measureNoisyNeighbour measures how long the jobs of quiet tenants wait when they are published after one tenant's
// flood. Each quiet tenant publishes one job.
func (b *bench) measureNoisyNeighbour(ctx context.Context, c Case) (r Result, err error) {
	const quiet = "quiet"
	err = b.withAgents(ctx, c, func(apps []*client.Client) (err error) {
		if err := b.publish(ctx, apps[0], c, 0); err != nil {
			return err
		}
		for i := range quietTenants {
			if _, err := apps[0].Publish(ctx, defaultName, client.Message{Data: []byte(quiet), Priority: "0", Key: fmt.Sprint(quiet, i)}); err != nil {
				return err
			}
		}
		var held []api.Delivery
		var waits []time.Duration
		for began := time.Now(); len(waits) < quietTenants; time.Sleep(neighbourWork) {
			if held, err = ackAndPull(ctx, apps[0], held, neighbourSlots); err != nil {
				return err
			}
			for i := range held {
				if string(held[i].Payload()) == quiet {
					waits = append(waits, time.Since(began))
				}
			}
		}
		r = b.recordLatencies(c, waits)
		_, err = apps[0].Settle(ctx, acks(held))
		return err
	})
	return r, err
}
