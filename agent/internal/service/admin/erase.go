package admin

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/controls"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
	"github.com/fairlead/fairlead/agent/internal/service/node/leadercall"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/config"
)

const (
	// maxOverwritesPerErase bounds how many delayed jobs, and how many dead letters, an erasure overwrites while its caller waits.
	maxOverwritesPerErase = 2000
	// erasePollInterval is the time between two counts of the delayed jobs that are being overwritten, and overwriteStallTimeout how long that count
	// may stand still.
	erasePollInterval     = 20 * time.Millisecond
	overwriteStallTimeout = 5 * time.Second
	// tickStallTimeout is the same for the count of the ticks that are under way.
	tickStallTimeout = 15 * time.Second
)

var errAgentTooOldToErase = &api.Error{Code: api.CodeBroker,
	Message: "one of the queue's agents runs an older version of Fairlead, which cannot erase the tenant's history: finish the upgrade"}

// Erase takes steps that can all be repeated. The settings go last, so that a paused tenant's jobs never start.
func (svc *Service) Erase(ctx context.Context, name, key string) (*api.Erased, error) {
	switch fleet, err := svc.node.AskAboutTenant(ctx, name, leader.Tenant{Erasing: &key}); {
	case err != nil: // an older leader could do only half of it
		return nil, err
	case fleet.Older > 0:
		return nil, errAgentTooOldToErase
	}
	def, _ := svc.node.Definition(name)
	done := &api.Erased{Queue: name, Key: key}
	if err := svc.eraseSchedules(ctx, done); err != nil { // first, so that no tick adds a job afterwards
		return nil, apierror.PartialErase(err)
	}
	counting, lost := leadercall.TrackLostAnswers(ctx)
	overwriting, err := svc.eraseDelayed(counting, def, done)
	if err != nil {
		return nil, apierror.PartialErase(err)
	}
	until, err := svc.eraseQueued(counting, done) // this includes the delayed jobs that have entered the queue meanwhile
	if err != nil {
		return nil, apierror.PartialErase(err)
	}
	answer, err := svc.node.AskAboutTenant(ctx, name, leader.Tenant{Key: &key, Erase: &until})
	if err == nil && answer.GoneIn == 0 {
		err = &api.Error{Code: api.CodeBroker, Message: "one of the tenant's failed jobs cannot be moved to the dead letters: fairlead status says why"}
	}
	if err != nil {
		return nil, apierror.PartialErase(err)
	}
	done.NotOverwritten = done.NotOverwritten || !answer.Overwrites
	if err := svc.eraseDead(ctx, def, done); err != nil {
		return nil, apierror.PartialErase(err)
	}
	if err := svc.awaitOverwrites(ctx, name, key, overwriting); err != nil {
		return nil, apierror.PartialErase(err)
	}
	for _, record := range []string{controls.Plan(name, key), controls.Weight(name, key), controls.Pause(name, &key)} {
		if err := svc.node.Controls.Unset(ctx, record); err != nil {
			return nil, apierror.PartialErase(apierror.Control(err))
		}
	}
	retention := max(answer.GoneIn, svc.emitter.Retention(ctx))
	if def.History != nil {
		retention = max(retention, def.History.MaxAge+time.Minute) // JetStream's timer is not exact
	}
	done.GoneBy = time.Now().Add(retention).UTC().Truncate(time.Second)
	svc.node.Log.Info("a tenant was erased", "queue", name, "key", key, "waiting", done.Waiting, "running", done.Running, "dead", done.Dead)
	if lost.Load() && done.Waiting+done.Running == 0 {
		return nil, &api.Error{Code: api.CodeOutcomeUnknown, Message: fmt.Sprintf(
			"the tenant is erased (dead: %d, gone_by: %s), but the number of erased jobs is unknown, because the leader's response was lost", done.Dead, done.GoneBy.Format(time.RFC3339))}
	}
	return done, nil
}

// eraseSchedules deletes a tenant's schedules, and adds the outcome to done. When it returns, they publish no more jobs.
func (svc *Service) eraseSchedules(ctx context.Context, done *api.Erased) (err error) {
	store := svc.node.Client.Schedules(done.Queue)
	done.Schedules, err = store.Erase(ctx, done.Key)
	done.NotOverwritten = done.NotOverwritten || done.Schedules > 0 // each tick has left an earlier copy in the stream's files
	if _, used := store.Summary(); err != nil || !used && done.Schedules == 0 {
		return apierror.Schedule(&config.Queue{Name: done.Queue}, err)
	}
	return svc.awaitTicks(ctx, done.Queue, done.Key)
}

// awaitTicks waits for the ticks that have read their schedule before it was deleted. They can wait for room in the queue.
func (svc *Service) awaitTicks(ctx context.Context, name, key string) error {
	fewest, lastProgress := math.MaxInt, time.Now()
	for ; time.Since(lastProgress) < tickStallTimeout; time.Sleep(erasePollInterval) {
		answer, err := svc.node.AskAboutTenant(ctx, name, leader.Tenant{TicksOf: &key})
		if err != nil || answer.Ticks == 0 {
			return err
		}
		if answer.Ticks < fewest {
			fewest, lastProgress = answer.Ticks, time.Now()
		}
	}
	return &api.Error{Code: api.CodeBroker, Message: "the tenant's schedules are deleted, but some of their jobs are still waiting to be stored"}
}

// eraseQueued cancels a tenant's waiting and running jobs, and adds them to done. It returns the last sequence that it has covered.
func (svc *Service) eraseQueued(ctx context.Context, done *api.Erased) (until uint64, err error) {
	cancelled, err := svc.purge(ctx, done.Queue, leader.Purge{Key: &done.Key, Cancel: true})
	done.Waiting += cancelled.Removed
	done.Running += cancelled.Running
	return cancelled.Until, err
}

// eraseDelayed cancels a tenant's delayed jobs, and adds the outcome to done. It returns how many the leader is about to overwrite.
func (svc *Service) eraseDelayed(ctx context.Context, def config.Queue, done *api.Erased) (overwriting uint64, err error) {
	stored, err := wire.Roughly(svc.node.Client.Delays.CountOf(ctx, def.Name, done.Key))
	if err != nil {
		return 0, err
	}
	if stored > 0 { // cancelling them is slow, and the tenant's other jobs must not start meanwhile
		if _, err := svc.eraseQueued(ctx, done); err != nil {
			return 0, err
		}
	}
	if stored > maxOverwritesPerErase {
		done.NotOverwritten = true
		cancelled, err := svc.node.Client.CancelAllDelayed(ctx, def, api.CancelRequest{Key: &done.Key})
		done.Waiting += cancelled
		return 0, err
	}
	cancelled, err := svc.node.Client.EraseDelayed(ctx, def.Name, done.Key)
	done.Waiting += cancelled
	if err != nil || cancelled == 0 {
		return 0, err
	}
	return stored, nil
}

// awaitOverwrites waits while the leader overwrites a tenant's stored delayed jobs, because lists show them until then. Jobs that are
// published meanwhile stay.
func (svc *Service) awaitOverwrites(ctx context.Context, name, key string, stored uint64) error {
	for lastProgress := time.Now(); stored > 0 && time.Since(lastProgress) < overwriteStallTimeout; {
		left, err := wire.Roughly(svc.node.Client.Delays.CountOf(ctx, name, key))
		if err != nil || left == 0 {
			return err
		}
		if left < stored {
			stored, lastProgress = left, time.Now()
		}
		time.Sleep(erasePollInterval)
	}
	return nil
}

// eraseDead deletes a tenant's dead letters, and adds the outcome to done.
func (svc *Service) eraseDead(ctx context.Context, def config.Queue, done *api.Erased) error {
	stored, err := wire.Roughly(svc.node.Client.Dead.CountOf(ctx, def.Name, done.Key))
	if err == nil && stored > 0 && stored <= maxOverwritesPerErase {
		done.Dead, err = svc.node.Client.Dead.OverwriteOf(ctx, def.Name, done.Key)
	}
	if err != nil && !errors.As(err, new(*wire.NotPermittedError)) { // a queue that keeps no dead letters any more may only purge them
		return err
	}
	purged, err := svc.node.Client.Dead.PurgeOf(ctx, def.Name, done.Key)
	done.Dead += purged
	done.NotOverwritten = done.NotOverwritten || purged > 0
	return err
}
