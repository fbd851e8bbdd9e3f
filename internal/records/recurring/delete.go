package recurring

import (
	"context"

	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/core/tombstones"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Each tick overwrites its schedule's message, and a crash of NATS can bring the overwritten versions back. Every
// deletion therefore leaves a tombstone, by which such versions are recognised.

// On a cluster, a tick's conditional write can succeed despite a concurrent deletion, because the stream's leader
// checks the condition before the deletion is applied. Every deletion is therefore sent twice. The second one is
// applied after any such write.

// tombstoneOf returns the name of a schedule's tombstone. If ref has no name, the tombstone covers all schedules of the
// tenant.
func (s *Store) tombstoneOf(ref timetable.Ref) tombstones.Name {
	return tombstones.NameIn("schedules."+s.Queue, ref.Name+"\n"+ref.Key) // only a key can contain a newline
}

// isRevived reports whether m is an old version of a schedule that has since been deleted, or whose tenant has since
// been erased. A crash of NATS can bring such messages back.
func (s *Store) isRevived(ref timetable.Ref, m *wire.Stored) bool {
	mark := tombstones.Mark{Seq: m.Seq, Time: m.Time}
	return s.Tombstones.Revived(s.tombstoneOf(ref), mark) || s.Tombstones.Revived(s.tombstoneOf(timetable.Ref{Key: ref.Key}), mark)
}

// Delete removes a schedule, and reports whether it existed. It also writes a tombstone, which keeps a crash of NATS
// from bringing the schedule back. The tombstone is written first, because a retry that found the schedule already gone
// could no longer write it.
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

// Erase removes all schedules of a tenant, and returns their number. If the queue has never used the schedule stream,
// it succeeds even without the NATS permissions for that stream.
func (s *Store) Erase(ctx context.Context, key string) (uint64, error) {
	filter, err := s.filter(key)
	if err != nil {
		return 0, err
	}
	// An empty stream has no files from which a crash could bring a schedule back.
	if info, err := s.info(ctx); info == nil || info.State.Messages == 0 {
		return 0, err
	}
	erased, err := s.Wire.Purge(ctx, s.stream(), 0, filter)
	if err == nil {
		_, err = s.Wire.Purge(ctx, s.stream(), 0, filter)
	}
	if err != nil {
		return erased, err
	}
	info, err := s.info(ctx) // after the purge, so that the tombstone covers all ticks until then
	if info == nil {
		return erased, err
	}
	return erased, s.Tombstones.PutTombstone(ctx, s.tombstoneOf(timetable.Ref{Key: key}), tombstones.Mark{Seq: info.State.LastSeq, Time: info.Now})
}
