package stepstore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// reservePieceSize is the size of one message of the reserve, unless the server's max_payload is too small for that.
const reservePieceSize = 64 << 10

func (s *Store) reserveSubject(last string) string {
	return s.Names.StepPrefix(s.Queue) + reserveToken + "." + last
}

func (s *Store) pieceSize() int64 { return min(reservePieceSize, s.Wire.MaxPayload()/2) }

// Space returns the stream's use and its size limit.
func (s *Store) Space(ctx context.Context) (space storage.Store, err error) {
	info, err := s.Wire.Info(ctx, s.stream(), "", 0)
	if err == nil {
		space.Used.Bytes, space.Limit.Bytes = int64(info.State.Bytes), max(info.Config.MaxBytes, 0)
	}
	return space, err
}

// ReserveLeft returns the bytes that are left of the reserve, and whether the stream holds anything else.
func (s *Store) ReserveLeft(ctx context.Context) (bytes int64, hasSteps bool, err error) {
	info, err := s.Wire.Info(ctx, s.stream(), s.reserveSubject("*"), 0)
	if err != nil {
		return 0, false, err
	}
	return int64(info.Total) * s.pieceSize(), info.State.Messages > uint64(info.Total), nil
}

// FillReserve stores the missing messages of a reserve of about the given size in bytes. After an error, a part of them
// may be stored.
func (s *Store) FillReserve(ctx context.Context, size int64) error {
	have, err := s.subjects(ctx, s.reserveSubject("*"))
	if err != nil {
		return err
	}
	zeros := make([]byte, s.pieceSize())
	errs := make([]error, size/int64(len(zeros)))
	var writes sync.WaitGroup
	for i := range errs {
		subject := s.reserveSubject(strconv.Itoa(i))
		if slices.Contains(have, subject) {
			continue
		}
		writes.Add(1)
		s.Wire.Write(&nats.Msg{Subject: subject, Header: wire.ExpectLast(0), Data: zeros}, func(_ wire.PubAck, err error) {
			if !errors.Is(err, wire.ErrConflict) { // another agent was faster
				errs[i] = err
			}
			writes.Done()
		})
	}
	writes.Wait()
	return cmp.Or(errs...)
}

// DrawReserve frees the space of one message of the reserve. It returns false if none is left.
func (s *Store) DrawReserve(ctx context.Context) (bool, error) {
	have, err := s.subjects(ctx, s.reserveSubject("*"))
	if len(have) == 0 {
		return false, err
	}
	_, err = s.Wire.Purge(ctx, s.stream(), 0, slices.Max(have))
	return err == nil, err
}

// DropReserve deletes the reserve, and reports whether there was one.
func (s *Store) DropReserve(ctx context.Context) (bool, error) {
	purged, err := s.Wire.Purge(ctx, s.stream(), 0, s.reserveSubject("*"))
	return purged > 0, err
}
