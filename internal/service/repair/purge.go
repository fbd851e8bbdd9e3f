package repair

import (
	"cmp"
	"context"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
)

// backlogSeparator precedes the part of a purge's cursor that holds the end of its backlog, in nanoseconds.
const backlogSeparator = "-"

// purge holds the state of one call of [Service.Purge].
type purge struct {
	*Service
	filter deadletters.Filter
	from   uint64 // the position of the next dead letter
	left   int    // how many more dead letters the call may delete
	result api.DeadPurged
}

// Purge deletes the dead letters that match q, the oldest first. If q.Max is set, it stops after that many and returns a
// cursor for the rest. The result is never nil, and counts the deleted letters even after an error.
//
// Like a retry, it goes on with the jobs that had already failed at the first call, but were still waiting to become dead
// letters. A query that names an id or q.Until has selected only dead letters.
func (s *Service) Purge(ctx context.Context, q api.DeadQuery) (*api.DeadPurged, error) {
	p := &purge{Service: s, filter: deadletters.FilterOf(q), left: cmp.Or(q.Max, math.MaxInt)}
	if err := p.readCursor(q.After); err != nil {
		return &p.result, err
	}
	if q.After == "" && q.ID == "" && q.Until.IsZero() {
		p.filter.FailedUntil = s.backlogEnd(ctx, q.Key)
	}
	complete, err := p.deleteExisting(ctx, q)
	if complete && err == nil && !p.filter.FailedUntil.IsZero() {
		complete, err = s.followBacklog(ctx, p.filter, &p.left, func(last uint64) (bool, error) { return p.deleteUpTo(ctx, last) })
	}
	if !complete && err == nil {
		p.result.Next = p.cursor()
	}
	return &p.result, s.BrokerError(err)
}

// deleteExisting deletes the selected letters that exist now. A whole queue or a whole tenant takes one request.
func (p *purge) deleteExisting(ctx context.Context, q api.DeadQuery) (complete bool, err error) {
	if q != (api.DeadQuery{Key: q.Key}) {
		last, err := p.Broker.Dead.Last(ctx, p.Queue.Name)
		if err != nil {
			return false, err
		}
		return p.deleteUpTo(ctx, last)
	}
	p.AwaitBackups(ctx)
	if q.Key == nil {
		p.result.Purged, err = p.Broker.Dead.Purge(ctx, p.Queue.Name)
	} else {
		p.result.Purged, err = p.Broker.Dead.PurgeOf(ctx, p.Queue.Name, *q.Key)
	}
	return err == nil, err
}

// deleteUpTo deletes the matching dead letters from p.from to the position last, a page at a time. complete is false if it
// has stopped early.
func (p *purge) deleteUpTo(ctx context.Context, last uint64) (complete bool, err error) {
	for p.from <= last {
		if p.left == 0 {
			return false, nil
		}
		limit := min(p.left, pageSize)
		page, err := p.findUpTo(ctx, p.filter, p.from, last, limit)
		if err != nil {
			return false, err
		}
		deleted, err := p.Broker.Dead.DropAll(ctx, p.Queue.Name, page, p.AwaitBackups)
		p.result.Purged += deleted
		if err != nil {
			return false, err
		}
		p.left -= len(page)
		if p.from = last + 1; len(page) == limit {
			p.from = page[limit-1].Position + 1
		}
	}
	return true, nil
}

func (p *purge) cursor() string {
	if p.filter.FailedUntil.IsZero() {
		return formatCursor(p.from)
	}
	return formatCursor(p.from) + backlogSeparator + strconv.FormatInt(p.filter.FailedUntil.UnixNano(), 10)
}

func (p *purge) readCursor(cursor string) (err error) {
	position, end, _ := strings.Cut(cursor, backlogSeparator)
	if nanoseconds, err := strconv.ParseInt(end, 10, 64); err == nil {
		cursor, p.filter.FailedUntil = position, time.Unix(0, nanoseconds).UTC()
	}
	p.from, err = parseCursor(cursor)
	return err
}
