package streams

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// This file decides how many replicas a queue without storage.replicas has. Its existing streams keep their number. A
// stream that it gains, or gets back, copies their number, because NATS erases the files of a stream that returns with
// another. Only a queue that has no stream at all is new, and gets clusterReplicas unless NATS is a single server.

// clusterReplicas is the number of replicas of a new queue in a cluster.
const clusterReplicas = 3

// Error codes of the JetStream API.
const (
	codeInvalidConfig = 10052
	codeNameInUse     = 10058
	codeNotClustered  = 10074
)

// ReplicasOf returns the number of replicas that a queue has, or is about to get. It sends no request, and returns 1
// while the number is neither written nor known; see [Survey.LearnReplicas].
func (s *Streams) ReplicasOf(q config.Queue) int {
	if q.Storage.Replicas > 0 {
		return q.Storage.Replicas
	}
	if n, known := s.replicaCounts.Load(q.Name); known {
		return n.(int)
	}
	return 1
}

// MostReplicas returns the highest [Streams.ReplicasOf] of the queues, which is what the streams that they share need.
func (s *Streams) MostReplicas(queues []config.Queue) int {
	most := 1
	for i := range queues {
		most = max(most, s.ReplicasOf(queues[i]))
	}
	return most
}

// NoteReplicas records the number of replicas that one of a queue's streams has.
func (s *Streams) NoteReplicas(queue string, n int) { s.replicaCounts.Store(queue, max(n, 1)) }

// LearnReplicas finds the number of replicas for those of the surveyed queues that do not set it. If it cannot, the
// creation of the queue's streams tries again, and reports the error.
func (v *Survey) LearnReplicas(ctx context.Context, queues []config.Queue) {
	counter := replicaCounter{s: v.s}
	for _, q := range queues {
		switch journal := v.awaitResult(v.s.names.Journal(q.Name)); {
		case journal.info != nil:
			v.s.NoteReplicas(q.Name, journal.info.Config.Replicas)
		case journal.missing && !v.s.Fixed:
			_, _ = counter.count(ctx, q)
		}
	}
}

// replicaCounter asks NATS for the number of replicas of queues. It asks only once whether NATS is a cluster, so use it
// for only one pass.
type replicaCounter struct {
	s                *Streams
	asked, clustered bool
}

// count returns the number of replicas for a new stream of q, and records it for [Streams.ReplicasOf].
func (c *replicaCounter) count(ctx context.Context, q config.Queue) (n int, err error) {
	if q.Storage.Replicas > 0 {
		return q.Storage.Replicas, nil
	}
	if n, err = c.ask(ctx, q); err == nil {
		c.s.NoteReplicas(q.Name, n)
	}
	return n, err
}

// ask looks at the two streams that every queue has before it asks more, because one of them usually exists.
func (c *replicaCounter) ask(ctx context.Context, q config.Queue) (n int, err error) {
	if c.asked && !c.clustered {
		return 1, nil
	}
	kinds := kindsStartingWith(rights.KindJobs, rights.KindJournal)
	if n, err = c.s.siblingReplicas(ctx, q, kinds[:2]); n > 0 || err != nil {
		return n, err
	}
	if err := c.learnCluster(ctx, c.s.names.Journal(q.Name)); err != nil || !c.clustered {
		return 1, err
	}
	n, err = c.s.siblingReplicas(ctx, q, kinds[2:])
	return cmp.Or(n, clusterReplicas), err
}

// learnCluster finds out whether NATS is a cluster, unless that is known. It needs the right to create the named stream.
func (c *replicaCounter) learnCluster(ctx context.Context, stream string) (err error) {
	if !c.asked {
		c.clustered, err = c.s.isClustered(ctx, stream)
		c.asked = err == nil
	}
	return err
}

// siblingReplicas returns the number of replicas of the first stream of q that exists among the given kinds, or 0 if
// none does. It skips a stream that the NATS user may not inspect.
func (s *Streams) siblingReplicas(ctx context.Context, q config.Queue, kinds []rights.Kind) (int, error) {
	for _, kind := range kinds {
		name := kind.Stream(s.names, q.Name)
		done := s.wire.Optional(rights.Publish, "$JS.API.STREAM.INFO."+name)
		try, cancel := ctx, context.CancelFunc(func() {})
		if !kind.NeededBy(q) { // the user may lack the permission, and the hub of a leaf node then does not answer
			try, cancel = context.WithTimeout(ctx, wire.AnswerWait/4)
		}
		stream, err := wire.Roughly(s.wire.Stream(try, name))
		silent := try.Err() != nil && ctx.Err() == nil
		cancel()
		done()
		switch {
		case err == nil:
			return max(stream.CachedInfo().Config.Replicas, 1), nil
		case !silent && !errors.Is(err, jetstream.ErrStreamNotFound) && !errors.Is(err, nats.ErrPermissionViolation):
			return 0, fmt.Errorf("the replicas of stream %s cannot be counted: %w", name, wire.Translate(err))
		}
	}
	return 0, nil
}

// isClustered reports whether JetStream runs as a cluster. It asks JetStream itself, because the connection shows
// nothing of the servers behind a leaf node. It needs the right to create the named stream, but creates nothing.
func (s *Streams) isClustered(ctx context.Context, stream string) (bool, error) {
	// A single server refuses the replicas, and a cluster finds no server with the tag.
	c := jetstream.StreamConfig{
		Name: stream, Replicas: clusterReplicas, MaxBytes: 1, MaxConsumers: -1, Placement: &jetstream.Placement{Tags: []string{"fairlead-checks-for-a-cluster"}},
	}
	ask := func() error {
		_, err := s.wire.CreateAsIs(ctx, c)
		return err
	}
	err := ask()
	switch {
	case err == nil: // not for any server that is known
		return false, fmt.Errorf("NATS has created stream %s from a request that it had to refuse: delete the stream, and set storage.replicas", stream)
	case refusedWith(err, codeNotClustered):
		return false, nil
	case refusedWith(err, codeNoPeers, codeNameInUse):
		return true, nil
	case !isLastingRefusal(err):
		return false, wire.Making(err)
	}
	// A limit of the account has hidden the answer. A single server checks those limits first, and a cluster checks first
	// that the request is valid.
	c.Duplicates = -1
	if err = ask(); !isLastingRefusal(err) {
		return false, wire.Making(err)
	}
	return refusedWith(err, codeInvalidConfig), nil
}

// configToCreate returns the configuration with which to create the missing stream of plan p. Unlike [plan.newConfig],
// it asks NATS for a number of replicas that the queues leave open, and then also returns true.
func (s *Streams) configToCreate(ctx context.Context, p plan) (c jetstream.StreamConfig, chosen bool, err error) {
	c = p.newConfig()
	counter := replicaCounter{s: s}
	if !p.shared {
		if c.Replicas > 0 {
			return c, false, nil
		}
		c.Replicas, err = counter.count(ctx, *p.queue)
		return c, true, err
	}
	s.mu.Lock()
	queues := s.queues
	s.mu.Unlock()
	for _, q := range queues {
		if chosen = chosen || q.Storage.Replicas == 0; c.Replicas >= clusterReplicas {
			continue
		}
		if q.Storage.Replicas == 0 { // with the right for this stream, in case the user has no other
			if err := counter.learnCluster(ctx, p.name); err != nil {
				return c, false, err
			}
		}
		if n, err := counter.count(ctx, q); err == nil { // otherwise the stream grows when that queue is set up
			c.Replicas = max(c.Replicas, n)
		}
	}
	return c, chosen, nil
}

// expectedConfig is like [Streams.configToCreate] for a stream of q, but sends no request.
func (s *Streams) expectedConfig(p plan, q config.Queue) jetstream.StreamConfig {
	c := p.newConfig()
	c.Replicas = s.ReplicasOf(q)
	return c
}

// fewerReplicasAdvice is the way out for a queue whose default number of replicas does not fit.
const fewerReplicasAdvice = `In a cluster, a queue gets three replicas by default. If they do not fit, write "replicas: 1" in the storage section of each queue`

// withReplicas returns a copy of cfg in which each queue has the number of replicas that setup would give it.
func (s *Streams) withReplicas(ctx context.Context, cfg *config.Config) (*config.Config, error) {
	resolved, counter := *cfg, replicaCounter{s: s}
	resolved.Queues = slices.Clone(cfg.Queues)
	for i, q := range resolved.Queues {
		n, err := counter.count(ctx, q)
		if err != nil {
			return nil, err
		}
		resolved.Queues[i].Storage.Replicas, resolved.Coordination.Replicas = n, max(resolved.Coordination.Replicas, n)
	}
	return &resolved, nil
}
