package stepstore

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// noteSubject returns the subject of the note that a failed job has lost its steps. job is its sequence, or a wildcard. The
// subject has only three tokens, so it does not count towards the tenant's share.
func (s *Store) noteSubject(key, job string) string {
	tenant, _ := names.EncodeKey(key) // cannot fail: the key comes from a job's subject, or the socket has checked it
	return s.Names.StepPrefix(s.Queue) + noteToken + "." + tenant + "." + job
}

// isNote reports whether the owner is a result of parseNote.
func (o Owner) isNote() bool { return o.stored == 0 }

// parseNote returns the job of a note as an owner without a time. ok is false for any other subject.
func (s *Store) parseNote(subject string) (o Owner, ok bool) {
	rest, ok := strings.CutPrefix(subject, s.Names.StepPrefix(s.Queue)+noteToken+".")
	tenant, job, _ := strings.Cut(rest, ".")
	key, isKey := names.DecodeKey(tenant)
	seq, err := strconv.ParseUint(job, 10, 64)
	return Owner{Key: key, Seq: seq}, ok && isKey && err == nil
}

// writeNotes stores a note for each of the given jobs. It returns those for which the stream had no room.
func (s *Store) writeNotes(ctx context.Context, jobs []Owner) (unwritten []Owner, _ error) {
	for _, o := range jobs {
		_, err := s.create(ctx, &nats.Msg{Subject: s.noteSubject(o.Key, strconv.FormatUint(o.Seq, 10)), Header: wire.ExpectLast(0)})
		if errors.Is(err, wire.ErrQueueFull) {
			unwritten = append(unwritten, o)
		} else if err != nil {
			return nil, err
		}
	}
	return unwritten, nil
}

func (s *Store) deleteNote(ctx context.Context, o Owner, results *tally) error {
	purged, err := s.Wire.Purge(ctx, s.stream(), 0, s.noteSubject(o.Key, strconv.FormatUint(o.Seq, 10)))
	results.deleted.Add(int64(purged))
	return err
}

// WereDropped reports whether a ring has deleted the steps of the tenant's failed job seq to make room.
func (s *Store) WereDropped(ctx context.Context, key string, seq uint64) (bool, error) {
	note, err := s.Wire.Read(ctx, s.stream(), wire.Look{Last: s.noteSubject(key, strconv.FormatUint(seq, 10))})
	return note != nil, err
}
