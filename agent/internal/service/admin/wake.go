package admin

import (
	"context"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
	"github.com/fairlead/fairlead/agent/internal/service/node/leadercall"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
)

// Wake ends the backoff or snooze of the jobs that r selects. It leaves delayed and sleeping jobs alone, and says so.
func (svc *Service) Wake(ctx context.Context, name string, r api.WakeRequest) (*api.Woken, error) {
	var total queue.Woken
	var err error
	switch {
	case r.ID != "":
		err = svc.wakeByID(ctx, name, r, &total)
	case r.Seq > 0:
		err = svc.wake(ctx, name, &queue.Wake{After: r.Seq - 1, Until: r.Seq}, &total)
	default:
		err = svc.wake(ctx, name, &queue.Wake{Key: r.Key}, &total)
	}
	if err != nil {
		return nil, err
	}
	var notes []string
	if total == (queue.Woken{}) {
		notes = append(notes, "No selected job is in a backoff or a snooze.")
	}
	if total.Delayed > 0 || total.Woken == 0 && r.ID == "" && r.Seq == 0 {
		notes = append(notes, "A delayed job is not woken: publish it again with the same id, using fairlead publish --replace.")
	}
	if total.Sleeping > 0 {
		notes = append(notes, "A job that sleeps or waits for a signal is not woken. Use fairlead signal, and let the handler call wait_for instead of sleep.")
	}
	return &api.Woken{Woken: total.Woken, Note: strings.Join(notes, " ")}, nil
}

// wakeByID wakes each job that has the request's id, and adds to the totals.
func (svc *Service) wakeByID(ctx context.Context, name string, r api.WakeRequest, total *queue.Woken) error {
	found, err := svc.node.Client.Jobs.AllUnfinished(ctx, name, r.Key, r.ID)
	for i := 0; err == nil && i < len(found); i++ {
		if job := &found[i]; job.State == api.JobDelayed {
			total.Delayed++
		} else if job.State == api.JobRetrying {
			err = svc.wake(ctx, name, &queue.Wake{After: job.Seq - 1, Until: job.Seq}, total)
		}
	}
	return err
}

// wake has the leader wake the selected jobs, batch by batch, and adds to the totals.
func (svc *Service) wake(ctx context.Context, name string, which *queue.Wake, total *queue.Woken) error {
	for which != nil {
		answer, err := svc.node.AskLeader(ctx, name, leader.Do{Wake: which}.Optional())
		if err != nil {
			return apierror.Broker(err)
		}
		if answer.Woken == nil {
			return leadercall.ErrLeaderTooOld
		}
		total.Woken += answer.Woken.Woken
		total.Sleeping += answer.Woken.Sleeping
		total.Delayed += answer.Woken.Delayed
		which = answer.Woken.Rest
	}
	return nil
}
