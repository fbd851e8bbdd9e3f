package streams

import (
	"context"
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// apiLevelKey is the key in a stream's metadata under which the server reports its JetStream API level.
	apiLevelKey = "_nats.level"
	// groupCommitAPILevel is the API level of nats-server 2.15, which syncs an atomic batch to disk once. Older servers
	// accept atomic batches too, but sync each message.
	groupCommitAPILevel = 5
)

// Groups describes whether a stream can use group commit, in which several publishes form an atomic batch and share one
// disk sync.
type Groups struct {
	// Help is true if batches would save syncs: the stream has one copy on disk, on a server that syncs a batch once.
	// Replicated streams already group their syncs.
	Help    bool
	Allowed bool
	PerKey  bool // the stream limits the messages per subject
}

// needsEnabling reports whether atomic batches would help the stream, but are not allowed yet.
func (g Groups) needsEnabling() bool { return g.Help && !g.Allowed }

// Groups reads the configuration of a queue's job stream, and reports whether the stream can use group commit.
func (s *Streams) Groups(ctx context.Context, queue string) (Groups, error) {
	stream, err := wire.Roughly(s.wire.Stream(ctx, s.names.Stream(queue)))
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

// AllowGroups enables atomic batches on a queue's job stream, if they would save disk syncs. The setting is not part of
// the stream's desired configuration, so a stream without it is never reported as differing from the queue's
// definition.
func (s *Streams) AllowGroups(ctx context.Context, queue string) error {
	stream, err := wire.Roughly(s.wire.Stream(ctx, s.names.Stream(queue)))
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
	_, err = s.updaterOf(stream.CachedInfo())(ctx, c)
	return err
}
