package socket

import (
	"context"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// schedulePauses pauses and resumes one schedule of a tenant, on all agents. It is safe for concurrent use.
type schedulePauses interface {
	PauseSchedule(ctx context.Context, def *config.Queue, key, name string) (*api.Paused, error)
	ResumeSchedule(ctx context.Context, def *config.Queue, key, name string) (*api.Paused, error)
}

var errNoSchedulePauses = newError(api.CodeNotFound, "this agent cannot pause a schedule")

func (x *exchange) handlePauseSchedule() (any, error) {
	if x.SchedulePauses == nil {
		return nil, errNoSchedulePauses
	}
	ref, err := x.scheduleRef()
	if err != nil {
		return nil, err
	}
	ctx, err := x.contextWithReason()
	if err != nil {
		return nil, err
	}
	return x.SchedulePauses.PauseSchedule(ctx, x.queue, ref.Key, ref.Name)
}

func (x *exchange) handleResumeSchedule() (any, error) {
	if x.SchedulePauses == nil {
		return nil, errNoSchedulePauses
	}
	ref, err := x.scheduleRef()
	if err != nil {
		return nil, err
	}
	return x.SchedulePauses.ResumeSchedule(x.r.Context(), x.queue, ref.Key, ref.Name)
}
