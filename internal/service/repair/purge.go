package repair

import (
	"cmp"
	"context"
	"math"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
)

// Purge deletes the dead letters that match q, a page at a time and the oldest first. If q.Max is set, it stops after that many
// and returns a cursor for the rest. The result is never nil, and counts the deleted letters even after an error.
func (s *Service) Purge(ctx context.Context, q api.DeadQuery) (*api.DeadPurged, error) {
	result := new(api.DeadPurged)
	from, err := parseCursor(q.After)
	if err != nil {
		return result, err
	}
	last, err := s.Broker.Dead.Last(ctx, s.Queue.Name)
	if err != nil {
		return result, s.BrokerError(err)
	}
	for left := cmp.Or(q.Max, math.MaxInt); left > 0; {
		limit := min(left, pageSize)
		page, err := s.findUpTo(ctx, deadletters.FilterOf(q), from, last, limit)
		if err != nil {
			return result, s.BrokerError(err)
		}
		deleted, err := s.Broker.Dead.DropAll(ctx, s.Queue.Name, page, s.AwaitBackups)
		result.Purged += deleted
		if err != nil || len(page) < limit {
			return result, s.BrokerError(err)
		}
		left -= limit
		from = page[limit-1].Position + 1
	}
	if from <= last {
		result.Next = formatCursor(from)
	}
	return result, nil
}
