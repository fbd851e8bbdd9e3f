package stepstore

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// maxParallelRequests limits the concurrent requests of one read or sweep.
	maxParallelRequests = 8
	// conflictPause is the delay before a refused write is repeated, if no other value is stored.
	conflictPause = 20 * time.Millisecond
	// maxConflicts limits those repetitions.
	maxConflicts = 50
)

// LimitBytes is the reason that the API gives when the stream is full.
const LimitBytes = "step_bytes"

// ErrFull means that the stream is too full to record an heir. Nothing was stored.
var ErrFull = errors.New("the stream for steps is full")

// ErrVanished means that a step was deleted while the job's steps were being read.
var ErrVanished = wire.Explain(wire.ErrUnavailable, "one of the job's steps was deleted while it was being read")

// Store reads and writes the steps of one queue's jobs. Its fields must not change. It is safe for concurrent use, also
// by several agents. Its errors wrap those of package wire.
type Store struct {
	Wire  *wire.Wire
	Names names.Names
	Queue string
	// Reads is shared by all stores that use the same connection. If it is nil, each read has only its own limit.
	Reads *Reads
}

func (s *Store) stream() string { return s.Names.StepStream(s.Queue) }

// subjects returns the subjects that match the filter and have a message. It asks the stream's leader.
func (s *Store) subjects(ctx context.Context, filter string) ([]string, error) {
	info, err := s.Wire.SubjectsAnywhere(ctx, s.stream(), filter)
	if err != nil {
		return nil, err
	}
	return slices.Collect(maps.Keys(info.State.Subjects)), nil
}

// Size returns the number of messages in the stream, and its last sequence.
func (s *Store) Size(ctx context.Context) (messages, last uint64, err error) {
	info, err := s.Wire.Info(ctx, s.stream(), "", 0)
	if err != nil {
		return 0, 0, err
	}
	return info.State.Messages, info.State.LastSeq, nil
}

// Put stores a step, unless the owner has one of that name. It returns the stored step, and whether this call has
// stored it. The records of signals are stored like steps. It is safe to call again after any error.
func (s *Store) Put(ctx context.Context, o Owner, step api.Step) (stored api.Step, created bool, err error) {
	m := &nats.Msg{Subject: s.subject(stepToken, o.Key, o.Job(), IDOf(step)), Header: headerOf(step), Data: step.Value}
	switch earlier, err := s.create(ctx, m); {
	case err != nil:
		return api.Step{}, false, err
	case earlier != nil:
		return stepOf(earlier).Step, false, nil
	}
	return step, true, nil
}

// Get returns the owner's stored record that has the same id as the given one, or nil.
func (s *Store) Get(ctx context.Context, o Owner, like api.Step) (*api.Step, error) {
	stored, err := s.fetch(ctx, []string{s.subject(stepToken, o.Key, o.Job(), IDOf(like))})
	switch {
	case errors.Is(err, ErrVanished):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return &stored[0].Step, nil
}

// create writes m, whose header must require an unused subject. If the subject is in use, it returns the message that
// is stored there.
func (s *Store) create(ctx context.Context, m *nats.Msg) (earlier *wire.Stored, err error) {
	if err := s.Wire.CheckSize(m, 0); err != nil {
		return nil, err
	}
	for range maxConflicts {
		_, refusal := wire.Await(ctx, func(done func(wire.PubAck, error)) { s.Wire.Write(m, done) })
		if errors.Is(refusal, wire.ErrNobody) {
			_, why := s.Wire.Info(ctx, s.stream(), "", 0) // the stream is missing, or has no leader
			return nil, cmp.Or(why, refusal)
		}
		conflict := errors.Is(refusal, wire.ErrConflict)
		if !conflict && !errors.Is(refusal, wire.ErrQueueFull) { // a full stream may have the message too
			return nil, refusal
		}
		if earlier, err = s.Wire.Read(ctx, s.stream(), wire.Look{Last: m.Subject}); earlier != nil || err != nil {
			return earlier, err
		}
		if !conflict {
			return nil, refusal
		}
		time.Sleep(conflictPause) // a cluster also refuses a write while an earlier one is being replicated
	}
	return nil, wire.Explain(wire.ErrUnavailable, "NATS keeps refusing the write because of another one that is not stored")
}

// AddHeir records that the job with the given sequence continues the owner's steps. It is safe to repeat.
func (s *Store) AddHeir(ctx context.Context, o Owner, seq uint64) error {
	_, err := s.create(ctx, &nats.Msg{Subject: s.subject(heirToken, o.Key, o.Job(), strconv.FormatUint(seq, 10)), Header: wire.ExpectLast(0)})
	return err
}

// Inherited returns the owner of the steps that the given job continues. ok is false if the job is no heir.
func (s *Store) Inherited(ctx context.Context, key string, seq uint64) (o Owner, ok bool, err error) {
	subjects, err := s.subjects(ctx, s.subject(heirToken, key, "*", strconv.FormatUint(seq, 10)))
	if len(subjects) == 0 {
		return o, false, err
	}
	a, ok := s.parseSubject(subjects[0])
	return a.owner, ok, nil
}

// NewestHeir returns the sequence of the last job that has continued the owner's steps, or 0.
func (s *Store) NewestHeir(ctx context.Context, o Owner) (seq uint64, err error) {
	subjects, err := s.subjects(ctx, s.subject(heirToken, o.Key, o.Job(), "*"))
	for _, subject := range subjects {
		a, _ := s.parseSubject(subject)
		seq = max(seq, a.seq)
	}
	return seq, err
}

// Delete removes the owner's steps, its holds, and the records of its heirs.
func (s *Store) Delete(ctx context.Context, o Owner) error {
	_, err := s.Wire.Purge(ctx, s.stream(), 0, s.subject("*", o.Key, o.Job(), "*"))
	return err
}

// Erase removes all steps of a tenant, and returns their number. If there are at most maxOverwrites, NATS also
// overwrites them on its disk, and overwritten is true. required is false for a queue that has steps turned off. Such a
// queue may have a stream from an earlier definition, but the agent need not have permission to see it.
func (s *Store) Erase(ctx context.Context, key string, required bool, maxOverwrites uint64) (steps uint64, overwritten bool, err error) {
	if !required {
		defer s.Wire.Optional(rights.Publish, "$JS.API.STREAM.INFO."+s.stream())()
	}
	steps, err = s.Wire.CountSubjects(ctx, s.stream(), s.subject(stepToken, key, "*", "*"))
	if errors.Is(err, wire.ErrStreamMissing) || !required && errors.Is(err, nats.ErrPermissionViolation) {
		return 0, true, nil
	} else if err != nil {
		return 0, false, err
	}
	var removed uint64
	if steps <= maxOverwrites {
		if removed, err = s.Wire.OverwriteAll(ctx, s.stream(), s.subject(stepToken, key, "*", "*")); err != nil {
			return 0, false, err
		}
	}
	if _, err = s.Wire.Purge(ctx, s.stream(), 0, s.subject("*", key, "*", "*")); err == nil {
		_, err = s.Wire.Purge(ctx, s.stream(), 0, s.noteSubject(key, "*"))
	}
	return steps, removed >= steps, err // a sweep may have deleted some first
}
