package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/deadletters"
	"github.com/fairlead/fairlead/config"
)

// deadCursor is the format of a cursor of the list of dead letters: the position of the next one.
const deadCursor = "d%xz"

func (e engine) Dead(ctx context.Context, queue string, q api.DeadQuery) (*api.DeadList, error) {
	var from uint64
	if _, err := fmt.Sscanf(q.After, deadCursor, &from); q.After != "" && (err != nil || fmt.Sprintf(deadCursor, from) != q.After) {
		return nil, &api.Error{Code: api.CodeBadRequest, Message: fmt.Sprintf(`after=%.64q is not a cursor of this list: pass the "next" of the previous page`, q.After)}
	}
	def, _ := e.group.Definition(queue)
	page, err := e.deadLetters(ctx, def, deadletters.Filter{Key: q.Key, Reason: q.Reason, ID: q.ID, Kind: q.Kind}, from, q.Max+1)
	if err != nil {
		return nil, brokerError(err)
	}
	total, err := e.client.Dead.Count(ctx, queue)
	if err != nil {
		return nil, brokerError(err)
	}
	list := &api.DeadList{Dead: []api.DeadLetter{}, Total: max(total, uint64(len(page)))}
	if len(page) > q.Max {
		page, list.Next = page[:q.Max], fmt.Sprintf(deadCursor, page[q.Max].Position)
	}
	for _, d := range page {
		list.Dead = append(list.Dead, d.DeadLetter)
	}
	return list, nil
}

// deadLetters is [deadletters.Letters.Page], with the leader's index for an id. Headers are scanned instead if the leader cannot
// help, or if so many have that id that a scan is cheaper.
func (e engine) deadLetters(ctx context.Context, def config.Queue, f deadletters.Filter, from uint64, most int) ([]*deadletters.Letter, error) {
	var list *api.JobList
	if f.ID != "" && def.DeadLetters.Enabled {
		list, _ = e.client.Jobs.Jobs(ctx, def, api.JobQuery{ID: f.ID, Key: f.Key, State: api.JobDead, Max: deadBatch})
	}
	if list == nil || list.Next != "" {
		return e.client.Dead.Page(ctx, def.Name, f, from, most)
	}
	var page []*deadletters.Letter
	for i := range list.Jobs {
		d, err := e.client.Dead.Get(ctx, def.Name, list.Jobs[i].Seq)
		if err != nil && !errors.Is(err, deadletters.ErrNotFound) {
			return nil, err
		}
		if err == nil && d.Position >= from && f.Matches(&d.DeadLetter) {
			d.Data, d.DataBase64 = nil, nil
			page = append(page, d)
		}
	}
	slices.SortFunc(page, func(a, b *deadletters.Letter) int { return cmp.Compare(a.Position, b.Position) })
	return page[:min(len(page), most)], nil
}

func (e engine) DeadLetter(ctx context.Context, queue string, seq uint64) (*api.DeadLetter, error) {
	d, err := e.client.Dead.Get(ctx, queue, seq)
	if err != nil {
		return nil, deadError(queue, seq, err)
	}
	return &d.DeadLetter, nil
}

func (e engine) DropDead(ctx context.Context, queue string, seq uint64) error {
	if err := e.client.Dead.Drop(ctx, queue, seq); err != nil {
		return deadError(queue, seq, err)
	}
	e.log.Info("a dead letter was dropped", "queue", queue, "seq", seq)
	return nil
}

func (e engine) PurgeDead(ctx context.Context, queue string) (*api.DeadPurged, error) {
	n, err := e.client.Dead.Purge(ctx, queue)
	if err != nil {
		return nil, brokerError(err)
	}
	e.log.Info("the dead letters of a queue were purged", "queue", queue, "messages", n)
	return &api.DeadPurged{Purged: n}, nil
}

func (e engine) PurgeDeadOf(ctx context.Context, queue, key string) (*api.DeadPurged, error) {
	n, err := e.client.Dead.PurgeOf(ctx, queue, key)
	if err != nil {
		return nil, brokerError(err)
	}
	e.log.Info("the dead letters of a tenant were purged", "queue", queue, "key", key, "messages", n)
	return &api.DeadPurged{Purged: n}, nil
}

// deadError translates the broker's errors for the operator who named a dead letter.
func deadError(queue string, seq uint64, err error) error {
	if errors.Is(err, deadletters.ErrNotFound) {
		return &api.Error{Code: api.CodeNotFound, Message: fmt.Sprintf(
			"queue %s has no dead letter %d: it was tried again, purged or grew too old, or never was there; the list shows what there is", queue, seq)}
	}
	return brokerError(err)
}
