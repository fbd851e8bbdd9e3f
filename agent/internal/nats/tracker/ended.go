package tracker

import (
	"errors"
	"fmt"
	"math"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/deadletters"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/history"
)

// readEnded returns a job that is not in the queue, from the history or the dead letters; nil if neither has it.
func (s *search) readEnded(seq uint64) (*api.Job, error) {
	err := s.awaitStored()
	if err == nil && s.def.History != nil {
		err = s.syncHistory(s.deadline) // it may have ended since the query began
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

// checkHistoryWritable returns an error if ended jobs are missing from the history for now, so that "not found" could be untrue.
func (s *search) checkHistoryWritable() error {
	var failure error
	if err := s.loop.On(func() { failure = s.recorder.failure }); err != nil || failure == nil {
		return err
	}
	return fmt.Errorf("the history cannot be written: %w", failure)
}

// readDead returns the job of a dead letter, with its attempts if the history has them.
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

func deadJob(d *api.DeadLetter) *api.Job {
	job := &api.Job{
		Seq: d.Seq, ID: d.ID, Kind: d.Kind, Key: d.Key, Priority: d.Priority, State: api.JobDead, Reason: d.Reason,
		Attempt: d.Attempts, EnqueuedAt: d.EnqueuedAt, EndedAt: d.DiedAt, Lock: d.Lock, LockLimit: d.LockLimit, Attributes: d.Attributes,
	}
	history.MergeAttempt(job, api.JobAttempt{Attempt: d.Attempts, EndedAt: d.DiedAt, Error: d.LastError})
	return job
}

// latestPos is a position behind all entries of the history.
const latestPos = math.MaxUint64

// readHistory returns the job that has an end at a position, or the latest one with the sequence. It is nil if the history has none, or
// only an end that the journal never confirmed.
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
	if job == nil {
		return nil, err
	}
	if err := s.mergeEntries(job, ends[1:]); err != nil {
		return nil, err
	}
	err = s.addEarlierAttempts(job)
	if job.State == api.JobDone { // of one whose attempts died with a leader, only the repeated ack tells
		job.Attempt = max(job.Attempt, 1)
	}
	return job, err
}

// addEarlierAttempts adds the attempts that earlier leaders saw.
func (s *search) addEarlierAttempts(job *api.Job) error {
	if history.Complete(job) {
		return nil
	}
	steps, err := s.queryCatalog(func() []uint64 { return s.catalog.Steps(job.Seq) })
	if err != nil {
		return err
	}
	return s.mergeEntries(job, steps)
}

// queryCatalog asks the catalog, on the loop. A queue without history has none.
func (s *search) queryCatalog(ask func() []uint64) ([]uint64, error) {
	if s.def.History == nil {
		return nil, nil
	}
	if err := s.syncCatalog(); err != nil {
		return nil, err
	}
	var list []uint64
	if err := s.loop.On(func() { list = ask() }); err != nil {
		return nil, err
	}
	return list, nil
}

func (s *search) mergeEntries(job *api.Job, positions []uint64) error {
	for _, pos := range positions {
		if history.Complete(job) {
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

// readEntry reads an entry of the history; nil if it was dropped.
func (s *search) readEntry(pos uint64) (*api.Job, error) {
	batch, err := s.batches.read(history.BatchOf(pos), func() (*wire.Stored, error) {
		return s.Wire.Read(s.loop.Ctx, s.history.Stream, wire.Look{Seq: history.BatchOf(pos)})
	})
	if batch == nil {
		return nil, err
	}
	return history.Unpack(batch.Data, pos)
}
