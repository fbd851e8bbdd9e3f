package deadletters

import (
	"context"

	"github.com/fairlead/fairlead/internal/base/names"
)

// OverwriteOf deletes one tenant's dead letters one by one, and makes NATS overwrite each of them on its disk. That is
// slow; see [wire.Wire.Overwrite]. It returns how many it has deleted, even after an error. It is safe to retry.
func (l *Letters) OverwriteOf(ctx context.Context, queue, key string) (deleted uint64, err error) {
	token, err := names.EncodeKey(key)
	if err != nil {
		return 0, err
	}
	deleted, err = l.Wire.OverwriteAll(ctx, l.Names.DeadStream(queue), l.tenantFilter(queue, token))
	l.Counters.DeadPurged.Add(deleted)
	return deleted, err
}
