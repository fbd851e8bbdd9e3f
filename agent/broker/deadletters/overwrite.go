package deadletters

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
)

// OverwriteOf deletes one tenant's dead letters one by one, and makes NATS overwrite each of them on its disk. That is
// slow; see [wire.Wire.Overwrite]. It returns how many it has deleted, even after an error. It is safe to retry.
func (l *Letters) OverwriteOf(ctx context.Context, queue, key string) (deleted uint64, err error) {
	token, err := names.EncodeKey(key)
	if err != nil {
		return 0, err
	}
	stream := l.Names.DeadStream(queue)
	for from := uint64(1); ; {
		next, err := l.Wire.Read(ctx, stream, wire.Look{Seq: from, Filter: l.tenantFilter(queue, token)})
		if errors.Is(err, wire.ErrStreamMissing) {
			return deleted, nil
		}
		if next == nil {
			return deleted, err
		}
		removed, err := l.Wire.Overwrite(ctx, stream, next.Seq)
		if err != nil {
			return deleted, err
		}
		if removed {
			deleted++
			l.Counters.DeadPurged.Add(1)
		}
		from = next.Seq + 1
	}
}
