package admin

import (
	"context"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/service/apierror"
	"github.com/fairlead/fairlead/internal/service/node"
)

// Delayed lists up to the given number of a queue's delayed jobs, in the order in which they become due.
func (svc *Service) Delayed(ctx context.Context, queue string, most int) (*api.DelayedList, error) {
	def, _ := svc.node.Group.Definition(queue)
	list, err := svc.node.Client.Delays.List(ctx, def, most)
	return list, apierror.Delayed(queue, err)
}

// CancelDelayed removes the delayed job with the given handle. It fails if the job has already entered the queue or was
// cancelled.
func (svc *Service) CancelDelayed(ctx context.Context, queue, handle string) error {
	def, _ := svc.node.Group.Definition(queue)
	ctx, lost := node.TrackLostAnswers(ctx)
	cancelled, err := svc.node.Client.CancelDelayed(ctx, def, handle)
	if err == nil && !cancelled && lost.Load() {
		return node.ErrCountUnknown
	}
	if err == nil && !cancelled {
		return &api.Error{Code: api.CodeUnknownHandle, Message: "queue " + queue + " has no delayed job with this handle: the job has already entered the queue, or was cancelled; fairlead delayed list " + queue + " shows the remaining delayed jobs"}
	}
	return apierror.Delayed(queue, err)
}
