package agent

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/broker/deadletters"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

const (
	// maxDeadFailed is how many failures one answer lists.
	maxDeadFailed = 1000
	// deadPage is how many dead letters a retry lists at a time, and deadBatch how many of them it reads together.
	deadPage  = 500
	deadBatch = 16
)

func (e engine) RetryDead(ctx context.Context, queue string, r api.DeadRetry, level *int) (*api.DeadRetried, error) {
	def, _ := e.group.Definition(queue)
	t := &deadRetry{e: e, def: def, level: level, named: !r.All, done: api.DeadRetried{Failed: []api.DeadFailed{}}}
	filter := deadletters.Filter{Key: r.Key, Reason: r.Reason, ID: r.ID, Kind: r.Kind}
	if r.ID == "" && !r.All {
		t.some(ctx, r.Seqs)
		return &t.done, nil
	}
	err := t.all(ctx, r, filter)
	if err == nil && !r.All && t.done.Retried+len(t.done.Failed) == 0 {
		err = &api.Error{Code: api.CodeNotFound, Message: fmt.Sprintf("queue %s has no such dead letter with id %.64q; the list shows what there is", queue, r.ID)}
	}
	return &t.done, err
}

// deadRetry is one retry under way.
type deadRetry struct {
	e     engine
	def   config.Queue
	level *int
	named bool // the caller wants to know the new sequences
	done  api.DeadRetried
}

// some puts back those with these numbers. After one for which there is no room, and nobody to ask, the others are not
// tried.
func (t *deadRetry) some(ctx context.Context, seqs []uint64) {
	for i, seq := range seqs {
		d, err := t.e.client.Dead.Get(ctx, t.def.Name, seq)
		if err == nil {
			err = t.check(ctx, []*deadletters.Letter{d})
		}
		if err != nil {
			err = deadError(t.def.Name, seq, err)
		} else {
			err = t.one(ctx, d)
		}
		if err != nil && t.failed(seq, err) {
			for _, left := range seqs[i+1:] {
				t.failed(left, err)
			}
			return
		}
	}
}

// all puts back the dead letters that a filter selects, in order, as far as there is room. What dies meanwhile is left: it may be
// what was just put back. An error after some progress ends the call with a Next instead, and the next call reports it.
func (t *deadRetry) all(ctx context.Context, r api.DeadRetry, filter deadletters.Filter) (err error) {
	until, at, left := r.Until, r.From, r.Max
	if left == 0 {
		left = math.MaxInt
	}
	if until == 0 {
		until, err = t.e.client.Dead.Last(ctx, t.def.Name)
	}
	for stop := false; err == nil && !stop && left > 0 && at <= until; {
		var page []*deadletters.Letter
		if page, err = t.e.deadLetters(ctx, t.def, filter, at, min(left, deadPage)); err != nil {
			break
		}
		page = slices.DeleteFunc(page, func(d *deadletters.Letter) bool { return d.Position > until })
		if len(page) == 0 {
			return nil
		}
		left -= len(page)
		stop, err = t.page(ctx, page, &at)
	}
	if at == r.From {
		return brokerError(err)
	}
	if at <= until {
		t.done.Next, t.done.Until = at, until
	}
	return nil
}

// page puts listed dead letters back, and moves at behind the last one that it tried.
func (t *deadRetry) page(ctx context.Context, page []*deadletters.Letter, at *uint64) (stop bool, err error) {
	for listed := range slices.Chunk(page, deadBatch) {
		letters, err := t.read(ctx, listed)
		if err != nil {
			return true, err
		}
		for _, d := range letters {
			*at = d.Position + 1
			if err := t.one(ctx, d); err != nil && (t.failed(d.Seq, err) || len(t.done.Failed) >= maxDeadFailed) {
				return true, nil
			}
		}
		*at = listed[len(listed)-1].Position + 1
	}
	return false, nil
}

// read returns the listed dead letters that are still there, with their payloads and standings.
func (t *deadRetry) read(ctx context.Context, listed []*deadletters.Letter) ([]*deadletters.Letter, error) {
	letters := make([]*deadletters.Letter, len(listed))
	var reads errgroup.Group
	for i, d := range listed {
		reads.Go(func() (err error) {
			letters[i], err = t.e.client.Dead.At(ctx, t.def.Name, d.Position)
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	letters = slices.DeleteFunc(letters, func(d *deadletters.Letter) bool { return d == nil })
	return letters, t.check(ctx, letters)
}

// check asks the leader whether newer versions of the dead letters were published.
func (t *deadRetry) check(ctx context.Context, letters []*deadletters.Letter) error {
	if !slices.ContainsFunc(letters, func(d *deadletters.Letter) bool { return d.ID != "" }) {
		return nil
	}
	holders := make([]queue.Holder, len(letters))
	for i, d := range letters {
		holders[i] = d.Holder()
	}
	standings, err := t.e.client.Standings(ctx, t.def.Name, holders)
	for i, s := range standings {
		letters[i].Standing = s
	}
	return err
}

// one puts one back, and lets the leader know before its operator does.
func (t *deadRetry) one(ctx context.Context, d *deadletters.Letter) error {
	if d.Superseded {
		return &api.Error{Code: api.CodeReplaced, Message: fmt.Sprintf(
			"a newer version of id %.64q has replaced this one, so it must not run again; fairlead dead purge %s %d deletes it", d.ID, t.def.Name, d.Seq)}
	}
	r, err := t.e.client.RetryDead(ctx, &t.def, d, t.level)
	if errors.Is(err, broker.ErrIDHeld) {
		return &api.Error{Code: api.CodeReplaced, Message: fmt.Sprintf(
			"a newer job of id %.64q has not ended; retry this one afterwards, or delete it with fairlead dead purge %s %d", d.ID, t.def.Name, d.Seq)}
	}
	if err != nil {
		return publishError(t.def.Name, err)
	}
	t.done.Retried++
	if t.named {
		t.done.Jobs = append(t.done.Jobs, api.RetriedJob{Dead: d.Seq, Seq: r.Seq})
	}
	t.e.stored(t.def.Name, r, nil)
	return nil
}

// failed notes a failure, and reports whether the next one would fail for the same reason.
func (t *deadRetry) failed(seq uint64, err error) (stop bool) {
	var refused *api.Error
	if !errors.As(err, &refused) {
		refused = &api.Error{Code: api.CodeBroker, Message: err.Error()}
	}
	t.done.Failed = append(t.done.Failed, api.DeadFailed{Seq: seq, Error: refused})
	switch refused.Code {
	case api.CodeQueueFull:
		return refused.Reason != "max_messages_per_key"
	case api.CodeBroker, api.CodeOutcomeUnknown:
		return true
	}
	return false
}
