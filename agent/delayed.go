package agent

import (
	"context"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
	"github.com/fairlead/fairlead/agent/internal/service/node/leadercall"
	"github.com/fairlead/fairlead/config"
)

// moveDue begins to bring into the queues that the agent leads what is due, delayed messages and those of schedules: also while it drains.
func (a *Agent) moveDue(queues []config.Queue) {
	for _, q := range queues {
		name, seat := q.Name, a.seat(q.Name)
		led := func() (config.Queue, bool) {
			def, ok := a.applied.Load(name) // so its streams are there
			if !ok || !seat.Position().Leads {
				return config.Queue{}, false
			}
			return *def.(*config.Queue), true
		}
		a.runSchedules(name, led)
		a.loops.Go(func() { a.client.Delays.Move(a.background, name, led) })
	}
}

func (e engine) Delayed(ctx context.Context, queue string, most int) (*api.DelayedList, error) {
	def, _ := e.group.Definition(queue)
	list, err := e.client.Delays.List(ctx, def, most)
	return list, apierror.Delayed(queue, err)
}

func (e engine) CancelDelayed(ctx context.Context, queue, handle string) error {
	def, _ := e.group.Definition(queue)
	ctx, lost := leadercall.TrackLostAnswers(ctx)
	cancelled, err := e.client.CancelDelayed(ctx, def, handle)
	if err == nil && !cancelled && lost.Load() {
		return leadercall.ErrCountUnknown
	}
	if err == nil && !cancelled {
		return &api.Error{Code: api.CodeUnknownHandle, Message: "queue " + queue + " has no delayed job with this handle: the job has already entered the queue, or was cancelled; fairlead delayed list " + queue + " shows the remaining delayed jobs"}
	}
	return apierror.Delayed(queue, err)
}
