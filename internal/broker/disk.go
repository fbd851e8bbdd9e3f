package broker

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/broker/groupcommit"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// errNoTime means that the disk's sync time cannot be measured, because the stored time of a message is unknown.
// Usually the job has already finished and was deleted.
var errNoTime = errors.New("the agent cannot measure the disk's sync time, because NATS did not report when a message was stored")

// queueStream gives the writer that batches publishes its access to one queue's stream and to the clock. It implements
// [groupcommit.Stream].
type queueStream struct {
	*wire.Wire
	c     *Client
	queue string
}

// Now returns the current time.
func (queueStream) Now() time.Time { return time.Now() }

// After calls done on its own goroutine after the duration d.
func (queueStream) After(d time.Duration, done func()) { time.AfterFunc(d, done) }

// Measure estimates in the background how long the server's disk takes to sync, and calls done once with the result.
// The estimate is based on the times at which the server stored the messages with the given sequences.
func (s queueStream) Measure(seqs []uint64, size int, done func(groupcommit.Disk, error)) {
	go func() {
		ctx, cancel := context.WithTimeout(s.c.life, leaderTimeout)
		defer cancel()
		done(s.measure(ctx, seqs, size))
	}()
}

// measure estimates the server's disk sync time, and enables grouped writes on the stream if they would help. It
// returns the zero Disk if publishes should not be grouped.
func (s queueStream) measure(ctx context.Context, seqs []uint64, size int) (groupcommit.Disk, error) {
	groups, err := s.c.Streams.Groups(ctx, s.queue)
	if err != nil || !groups.Help {
		return groupcommit.Disk{}, err
	}
	stored, err := s.storedTimes(ctx, seqs)
	sync := groupcommit.EstimateSyncTime(stored, size)
	if err != nil || sync == 0 {
		return groupcommit.Disk{}, err
	}
	if !groups.Allowed {
		if err := s.c.Streams.AllowGroups(ctx, s.queue); err != nil {
			s.c.throttled.Warn("NATS syncs to disk after each publish, and publishes cannot share a sync", "queue", s.queue, "error", err)
			return groupcommit.Disk{}, nil
		}
	}
	s.c.log.Debug("NATS syncs to disk after each publish, so the agent groups publishes", "queue", s.queue, "sync", sync)
	version := s.NC.ConnectedServerVersion()
	return groupcommit.Disk{Sync: sync, OneSubject: groups.PerKey, SyncsDirectories: syncsDirectories(version)}, nil
}

// storedTimes returns the times at which the server stored the messages with the given sequences. It asks the queue's
// leader instead of reading the stream, because an agent that never leads has no permission to read the stream.
func (s queueStream) storedTimes(ctx context.Context, seqs []uint64) ([]time.Time, error) {
	stored := make([]time.Time, len(seqs))
	var all errgroup.Group
	for i, seq := range seqs {
		all.Go(func() error {
			a, err := s.c.Lead(ctx, s.queue, leader.Do{Where: seq})
			if err != nil {
				return err
			}
			// For a replacing job (Turn > 0), the leader reports a different time than the stored time.
			if a.Newest == nil || a.Newest.Seq != seq || a.Newest.Turn > 0 {
				return errNoTime
			}
			stored[i] = a.Newest.Since
			return nil
		})
	}
	err := all.Wait()
	return stored, err
}
