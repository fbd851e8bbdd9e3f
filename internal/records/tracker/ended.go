package tracker

import (
	"errors"
	"fmt"
	"math"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// readEnded looks up a job that has left the queue, first in the history and then in the dead letters. It returns nil
// if neither has the job.
func (s *search) readEnded(seq uint64) (*api.Job, error) {
	err := s.awaitStored()
	if err == nil && s.def.History != nil {
		err = s.syncHistory(s.deadline) // the job may have ended since the query began
	}
	if err != nil {
		return nil, err
	}
	job, err := s.readHistory(seq, latestPos)
	if job != nil || err != nil {
		return job, err
	}
	if s.def.DeadLetters.Enabled {
		letter, err := s.Dead.Get(s.loop.Ctx, s.name, seq)
		if err == nil {
			return deadJob(&letter.DeadLetter), nil
		}
		if !errors.Is(err, deadletters.ErrNotFound) {
			return nil, err
		}
	}
	return nil, s.checkHistoryWritable()
}

// checkHistoryWritable returns an error if the last write to the history failed. Ended jobs may then be missing from
// the history, so a "not found" answer could be wrong.
func (s *search) checkHistoryWritable() error {
	var failure error
	if err := s.loop.Call(func() { failure = s.recorder.failure }); err != nil || failure == nil {
		return err
	}
	return fmt.Errorf("the history cannot be written: %w", failure)
}

// readDead returns the job whose dead letter has the sequence pos in the dead-letter stream. It prefers the job's
// history entry, which lists the attempts. It returns nil if the message is not a valid dead letter.
func (s *search) readDead(pos uint64) (*api.Job, error) {
	stored, err := s.index.DeadAt(pos)
	if err != nil {
		return nil, err
	}
	letter, ok := s.Dead.Describe(s.name, stored)
	if !ok {
		return nil, nil
	}
	job, err := s.readHistory(letter.Seq, latestPos)
	if job == nil || job.State != api.JobDead || job.ID != letter.ID || !job.EnqueuedAt.Equal(letter.EnqueuedAt) {
		job = deadJob(&letter)
	}
	return job, err
}

// deadJob converts a dead letter into a job. Only the job's last attempt is known.
func deadJob(d *api.DeadLetter) *api.Job {
	job := &api.Job{
		Seq: d.Seq, ID: d.ID, Kind: d.Kind, Key: d.Key, Priority: d.Priority, State: api.JobDead, Reason: d.Reason,
		Attempt: d.Attempts, EnqueuedAt: d.EnqueuedAt, EndedAt: d.DiedAt, Lock: d.Lock, LockLimit: d.LockLimit,
	}
	history.MergeAttempt(job, api.JobAttempt{Attempt: d.Attempts, EndedAt: d.DiedAt, Error: d.LastError})
	return job
}

// latestPos is a position after all entries of the history. Pass it to readHistory to get the latest job.
const latestPos = math.MaxUint64

// readHistory returns an ended job from the history, merged with the job's earlier entries. Several jobs can have had
// the same sequence, so pos selects one of them. It is the position of an entry that records the job's end, or
// latestPos for the latest such job.
//
// readHistory returns nil if the history has no such job. It also returns nil if the journal does not list the job as
// finished. The history is written before the journal, so it can contain an end that never took effect.
func (s *search) readHistory(seq, pos uint64) (*api.Job, error) {
	ends, err := s.queryCatalog(func() []uint64 {
		if !s.q.State().Finished.Has(seq) {
			return nil
		}
		return s.catalog.EndsWith(seq, pos)
	})
	if len(ends) == 0 {
		return nil, err
	}
	job, err := s.readEntry(ends[0])
	if job == nil && err == nil && s.def.FairShare.Storage { // a trim may just have moved the entry
		if ends, err = s.queryCatalog(func() []uint64 { return s.catalog.EndsWith(seq, pos) }); len(ends) > 0 {
			job, err = s.readEntry(ends[0])
		}
	}
	if job == nil {
		return nil, err
	}
	if err := s.mergeEntries(job, ends[1:]); err != nil {
		return nil, err
	}
	err = s.addEarlierAttempts(job)
	// A done job ran at least once, even if its attempts were lost with a leader and only a repeated ack was recorded.
	if job.State == api.JobDone {
		job.Attempt = max(job.Attempt, 1)
		if last := len(job.Attempts) - 1; last >= 0 && job.Attempts[last].EndedAt.IsZero() { // a restored end names no attempt
			job.Attempts[last].EndedAt = job.EndedAt
		}
	}
	return job, err
}

// addEarlierAttempts fills in the missing details of a job's attempts from the history. They are missing if the
// attempts ran under earlier leaders.
func (s *search) addEarlierAttempts(job *api.Job) error {
	if history.IsComplete(job) {
		return nil
	}
	steps, err := s.queryCatalog(func() []uint64 { return s.catalog.Steps(job.Seq) })
	if err != nil {
		return err
	}
	return s.mergeEntries(job, steps)
}

// queryCatalog brings the history's index up to date, and then runs the given lookup function on the leader's event
// loop. It returns the positions of the history entries that the function found, or nil if the queue has no history.
func (s *search) queryCatalog(ask func() []uint64) ([]uint64, error) {
	if s.def.History == nil {
		return nil, nil
	}
	if err := s.syncCatalog(); err != nil {
		return nil, err
	}
	var list []uint64
	if err := s.loop.Call(func() { list = ask() }); err != nil {
		return nil, err
	}
	return list, nil
}

// mergeEntries merges the history entries at the given positions into job. It stops as soon as the job is complete, or
// an entry is no longer stored.
func (s *search) mergeEntries(job *api.Job, positions []uint64) error {
	for _, pos := range positions {
		if history.IsComplete(job) {
			break
		}
		older, err := s.readEntry(pos)
		if older == nil {
			return err
		}
		history.Merge(job, older)
	}
	return nil
}

// readEntry reads the history entry at the position pos. It returns nil if the entry's batch has been deleted, or
// if the entry has expired.
func (s *search) readEntry(pos uint64) (*api.Job, error) {
	batch, err := s.readBatch(pos)
	if batch == nil {
		return nil, err
	}
	job, err := history.Unpack(batch.Data, pos)
	if err == nil && hasExpired(&s.def, job) {
		return nil, nil
	}
	return job, err
}

// readBatch reads the batch that has the entry at the position pos. It returns nil if the batch has been deleted.
func (s *search) readBatch(pos uint64) (*wire.Stored, error) {
	return s.batches.read(history.BatchOf(pos), func() (*wire.Stored, error) {
		return s.Wire.Read(s.loop.Ctx, s.history.Stream, wire.Look{Seq: history.BatchOf(pos)})
	})
}
