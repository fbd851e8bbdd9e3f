package repair

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// checkChords refuses a task whose chord is still open, because the chord could count it twice and end early. The
// callback's job shows that a chord has closed. Celery may have routed it to any queue.
func (s *Service) checkChords(ctx context.Context, job *api.Job, callbacks []string) error {
	queues := append([]config.Queue{s.Queue}, slices.DeleteFunc(s.Queues(), func(q config.Queue) bool { return q.Name == s.Queue.Name })...)
	for _, id := range callbacks {
		if id == "" {
			continue // the worker decides
		}
		sent, err := s.hasJob(ctx, queues, id)
		if err != nil {
			return err
		}
		if !sent {
			return notRerunnable(job, "it belongs to a Celery chord that may still be open: no queue has the chord's callback %.64q. "+
				"Wait until the chord has ended, or send the chord again from your app", id)
		}
	}
	return nil
}

func (s *Service) hasJob(ctx context.Context, queues []config.Queue, id string) (bool, error) {
	for _, q := range queues {
		list, err := s.Broker.Jobs.Jobs(ctx, q, api.JobQuery{ID: id, Max: 1})
		if err != nil {
			return false, err
		}
		if len(list.Jobs) > 0 {
			return true, nil
		}
	}
	return false, nil
}
