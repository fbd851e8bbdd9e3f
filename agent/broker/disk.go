package broker

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/internal/groupcommit"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/leader"
)

// errNoTime ends a measurement of messages whose times cannot be had, mostly because they were finished and removed.
var errNoTime = errors.New("the agent cannot measure the disk's sync time, because NATS did not report when a message was stored")

// queueStream is a queue's stream as a [groupcommit.Writer] needs it.
type queueStream struct {
	*wire.Wire
	c     *Client
	queue string
}

// Now implements groupcommit.Stream.
func (queueStream) Now() time.Time { return time.Now() }

// After implements groupcommit.Stream.
func (queueStream) After(d time.Duration, done func()) { time.AfterFunc(d, done) }

// Measure implements groupcommit.Stream.
func (s queueStream) Measure(seqs []uint64, size int, done func(groupcommit.Disk, error)) {
	go func() {
		ctx, cancel := context.WithTimeout(s.c.life, leaderTimeout)
		defer cancel()
		done(s.measure(ctx, seqs, size))
	}()
}

func (s queueStream) measure(ctx context.Context, seqs []uint64, size int) (groupcommit.Disk, error) {
	groups, err := s.c.Streams.Groups(ctx, s.queue)
	if err != nil || !groups.Help || s.c.Lead == nil {
		return groupcommit.Disk{}, err
	}
	stored, err := s.storedTimes(ctx, seqs)
	sync := groupcommit.SyncOf(stored, size)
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
	return groupcommit.Disk{Sync: sync, OneSubject: groups.PerKey}, nil
}

// storedTimes returns when messages were stored. It asks the queue's leader, because only an agent that may lead has the right to read.
func (s queueStream) storedTimes(ctx context.Context, seqs []uint64) ([]time.Time, error) {
	stored := make([]time.Time, len(seqs))
	var all errgroup.Group
	for i, seq := range seqs {
		all.Go(func() error {
			a, err := s.c.Lead(ctx, s.queue, leader.Do{Where: seq})
			if err != nil {
				return err
			}
			if a.Newest == nil || a.Newest.Seq != seq || a.Newest.Turn > 0 { // of a version, the leader tells another time
				return errNoTime
			}
			stored[i] = a.Newest.Since
			return nil
		})
	}
	err := all.Wait()
	return stored, err
}
