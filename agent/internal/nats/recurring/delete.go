package recurring

import (
	"context"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/timetable"
	"github.com/fairlead/fairlead/agent/internal/core/tombstones"
)

// Each tick overwrites its schedule, and a crash of NATS can revive those earlier versions. So every deletion leaves a tombstone.

// On a cluster, a tick's conditional write can also succeed together with a deletion: the stream's leader checks the condition before the
// deletion is applied. So every deletion is sent twice. The second one is applied after any such write.

// tombstoneOf names a schedule, or all schedules of a tenant if the ref has no name.
func (s *Store) tombstoneOf(ref timetable.Ref) tombstones.Name {
	return tombstones.NameIn("schedules."+s.Queue, ref.Name+"\n"+ref.Key) // only a key can contain a newline
}

// isRevived reports whether a stored message is a version of a schedule that was deleted or erased later.
func (s *Store) isRevived(ref timetable.Ref, m *wire.Stored) bool {
	mark := tombstones.Mark{Seq: m.Seq, Time: m.Time}
	return s.Tombstones.Revived(s.tombstoneOf(ref), mark) || s.Tombstones.Revived(s.tombstoneOf(timetable.Ref{Key: ref.Key}), mark)
}

// Delete removes a schedule, and reports whether there was one. The tombstone comes first, because a repeated call could not write it
// once the schedule is gone.
func (s *Store) Delete(ctx context.Context, ref timetable.Ref) (found bool, err error) {
	err = retryConflicts(ctx, func() error {
		old, err := s.Get(ctx, ref)
		if old == nil {
			return err
		}
		found = true
		if err := s.Tombstones.PutTombstone(ctx, s.tombstoneOf(ref), tombstones.Mark{Seq: old.revision, Time: old.storedAt}); err != nil {
			return err
		}
		for range 2 {
			if _, err := s.Wire.Delete(ctx, s.stream(), old.revision); err != nil {
				return err
			}
		}
		newer, err := s.Get(ctx, ref)
		if newer != nil { // a tick or a PUT has replaced the message
			return wire.ErrConflict
		}
		return err
	})
	return found, err
}

// Erase removes all schedules of a tenant, and returns their number. It succeeds for an identity that may not use the stream, unless
// the queue has used it.
func (s *Store) Erase(ctx context.Context, key string) (uint64, error) {
	filter, err := s.filter(key)
	if err != nil {
		return 0, err
	}
	if info, err := s.info(ctx); info == nil || info.State.Messages == 0 { // an empty stream has no files from which to revive anything
		return 0, err
	}
	erased, err := s.Wire.Purge(ctx, s.stream(), 0, filter)
	if err == nil {
		_, err = s.Wire.Purge(ctx, s.stream(), 0, filter)
	}
	if err != nil {
		return erased, err
	}
	info, err := s.info(ctx) // after the purge, so that the tombstone covers the ticks until then
	if info == nil {
		return erased, err
	}
	return erased, s.Tombstones.PutTombstone(ctx, s.tombstoneOf(timetable.Ref{Key: key}), tombstones.Mark{Seq: info.State.LastSeq, Time: info.Now})
}
