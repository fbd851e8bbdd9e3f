package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
)

const (
	// cursorFormat is the format of a cursor. It holds the position of the next dead letter.
	cursorFormat = "d%xz"
	// pageSize is how many dead letters a retry or a purge lists at a time.
	pageSize = 500
	// batchSize is how many dead letters are read at the same time.
	batchSize = 16
)

// Service acts on the dead letters and the done jobs of one queue. It is safe for concurrent use. Its methods block, and their errors are
// of type *api.Error.
type Service struct {
	Broker *broker.Client
	Queue  config.Queue // the queue's current definition
	// Queues returns the definitions of all queues, in a new slice.
	Queues func() []config.Queue
	// Stored is called for each retried job before the operator gets the answer, so that the next pull finds the job.
	Stored func(broker.Receipt)
	// Publish stores the copy of a done job like an app's publish, within the same limits. It returns API errors.
	Publish func(context.Context, broker.Publication) (broker.Receipt, error)
	// PublishAsync is like Publish, but passes the result to a callback. Its copies keep the order of the calls.
	PublishAsync func(broker.Publication, func(broker.Receipt, error))
	// AwaitBackups blocks while a backup needs the dead letters to stay, or until its context ends.
	AwaitBackups func(context.Context)
	// KeepSteps prepares a dead letter so that its retry continues its steps; see [broker.Client.KeepSteps].
	KeepSteps func(context.Context, *deadletters.Letter) error
	// AskAboutFailed asks the queue's leader about the failed jobs that wait for room. Its answer is nil if it cannot say.
	AskAboutFailed func(context.Context, leader.FailedQuery) *leader.FailedAnswer
	// PublishError converts the broker's error from a failed publish into an API error. BrokerError converts all other
	// errors, and must return nil for nil.
	PublishError, BrokerError func(error) error
}

// List returns a page of dead letters without their payloads, the oldest first. q.Max must be at least 1.
func (s *Service) List(ctx context.Context, q api.DeadQuery) (*api.DeadList, error) {
	from, err := parseCursor(q.After)
	if err != nil {
		return nil, err
	}
	filter, unsearched := deadletters.FilterOf(q), 0
	filter.Unsearched = func(*deadletters.Letter) { unsearched++ } // the next page starts after all of these
	page, err := s.find(ctx, filter, from, q.Max+1)
	if err != nil {
		return nil, s.BrokerError(err)
	}
	total, err := s.Broker.Dead.Count(ctx, s.Queue.Name)
	if err != nil {
		return nil, s.BrokerError(err)
	}
	list := &api.DeadList{Dead: []api.DeadLetter{}, Total: max(total, uint64(len(page))), Unsearched: unsearched}
	if len(page) > q.Max {
		page, list.Next = page[:q.Max], formatCursor(page[q.Max].Position)
	}
	for _, d := range page {
		list.Dead = append(list.Dead, d.DeadLetter)
	}
	return list, nil
}

// Get returns one dead letter with its payload.
func (s *Service) Get(ctx context.Context, seq uint64) (*api.DeadLetter, error) {
	d, err := s.Broker.Dead.Get(ctx, s.Queue.Name, seq)
	if err != nil {
		return nil, s.letterError(seq, err)
	}
	return &d.DeadLetter, nil
}

// Drop deletes one dead letter.
func (s *Service) Drop(ctx context.Context, seq uint64) error {
	return s.letterError(seq, s.Broker.Dead.Drop(ctx, s.Queue.Name, seq))
}

// find returns dead letters that match the filter f. It starts at the given stream position, and returns no more than
// the limit. If the filter has a job id, find uses the index of the queue's leader. It scans the stored headers instead
// if the index is unavailable, or if so many letters have that id that a scan is cheaper.
func (s *Service) find(ctx context.Context, f deadletters.Filter, from uint64, limit int) ([]*deadletters.Letter, error) {
	var indexed *api.JobList
	if f.ID != "" && f.Contains == "" && s.Queue.DeadLetters.Enabled {
		indexed, _ = s.Broker.Jobs.Jobs(ctx, s.Queue, api.JobQuery{ID: f.ID, Key: f.Key, State: api.JobDead, Max: batchSize})
	}
	if indexed == nil || indexed.Next != "" {
		return s.Broker.Dead.Page(ctx, s.Queue.Name, f, from, limit)
	}
	var page []*deadletters.Letter
	for i := range indexed.Jobs {
		d, err := s.Broker.Dead.Get(ctx, s.Queue.Name, indexed.Jobs[i].Seq)
		if err != nil && !errors.Is(err, deadletters.ErrNotFound) {
			return nil, err
		}
		if err == nil && d.Position >= from && f.Matches(d) {
			d.Data, d.DataBase64 = nil, nil
			page = append(page, d)
		}
	}
	slices.SortFunc(page, func(a, b *deadletters.Letter) int { return cmp.Compare(a.Position, b.Position) })
	return page[:min(len(page), limit)], nil
}

// findUpTo is like Service.find, but also takes the last stream position to include, and omits the dead letters after
// it.
func (s *Service) findUpTo(ctx context.Context, f deadletters.Filter, from, last uint64, limit int) ([]*deadletters.Letter, error) {
	page, err := s.find(ctx, f, from, limit)
	return slices.DeleteFunc(page, func(d *deadletters.Letter) bool { return d.Position > last }), err
}

// letterError converts an error from accessing the dead letter of job seq into an API error.
func (s *Service) letterError(seq uint64, err error) error {
	if errors.Is(err, deadletters.ErrNotFound) {
		return &api.Error{Code: api.CodeNotFound, Message: fmt.Sprintf(
			"queue %s has no dead letter %d. It may have been retried, purged, or deleted after dead_letters.max_age. To see the existing dead letters, run fairlead dead list", s.Queue.Name, seq)}
	}
	return s.BrokerError(err)
}

// asAPIError returns the API error in err, or else one with its text.
func asAPIError(err error) *api.Error {
	if refusal, ok := errors.AsType[*api.Error](err); ok {
		return refusal
	}
	return &api.Error{Code: api.CodeBroker, Message: err.Error()}
}

func formatCursor(position uint64) string { return fmt.Sprintf(cursorFormat, position) }

// parseCursor returns the stream position that a cursor encodes, or 0 if the cursor is empty.
func parseCursor(cursor string) (position uint64, _ error) {
	if cursor == "" {
		return 0, nil
	}
	if _, err := fmt.Sscanf(cursor, cursorFormat, &position); err != nil || formatCursor(position) != cursor {
		return 0, &api.Error{Code: api.CodeBadRequest, Message: fmt.Sprintf(`after=%.64q is not a cursor of this list: pass the "next" value from the previous page`, cursor)}
	}
	return position, nil
}
