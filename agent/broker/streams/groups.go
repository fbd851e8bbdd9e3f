package streams

import (
	"context"
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go/jetstream"
)

const (
	// apiLevelKey is the metadata in which a server says the API level that it has.
	apiLevelKey = "_nats.level"
	// groupCommitAPILevel is that of nats-server 2.15. Older ones take atomic batches too, but sync each of their messages.
	groupCommitAPILevel = 5
)

// Groups says whether a stream's writes can share their syncs in atomic batches.
type Groups struct {
	Help    bool // it is a single copy on disk, at a server that syncs a batch once; replicas sync in groups by themselves
	Allowed bool
	PerKey  bool // it limits the messages of a subject
}

// needsEnabling reports whether atomic batches would help, and are not allowed yet.
func (g Groups) needsEnabling() bool { return g.Help && !g.Allowed }

// Groups describes the stream of a queue.
func (s *Streams) Groups(ctx context.Context, queue string) (Groups, error) {
	stream, err := s.wire.Stream(ctx, s.names.Stream(queue))
	if err != nil {
		return Groups{}, err
	}
	return groupsOf(stream.CachedInfo().Config), nil
}

func groupsOf(c jetstream.StreamConfig) Groups {
	level, _ := strconv.Atoi(c.Metadata[apiLevelKey])
	help := level >= groupCommitAPILevel && c.Storage == jetstream.FileStorage && c.Replicas <= 1 && c.PersistMode != jetstream.AsyncPersistMode
	return Groups{Help: help, Allowed: c.AllowAtomicPublish, PerKey: c.MaxMsgsPerSubject > 0}
}

// AllowGroups lets a queue's stream take atomic batches, if they can help. It is no part of the queue's plan, so that a stream without
// them is never reported as different from its definition.
func (s *Streams) AllowGroups(ctx context.Context, queue string) error {
	stream, err := s.wire.Stream(ctx, s.names.Stream(queue))
	if err != nil {
		return err
	}
	c := stream.CachedInfo().Config
	if !groupsOf(c).needsEnabling() {
		return nil
	}
	if s.Fixed {
		return fmt.Errorf("stream %s does not allow atomic batches: run fairlead setup", c.Name)
	}
	c.AllowAtomicPublish = true
	_, err = withConsumerLimitFallback(s.wire.UpdateStream)(ctx, c)
	return err
}
