package world

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// replicaProbes is how many direct reads search the replicas for a message. The server picks a replica at random for
// each read. With three replicas, the chance that all reads miss a particular one is below 1 in 100,000.
const replicaProbes = 32

var errReplicaUnavailable = errors.New("a replica of the stream is offline or behind")

// Locate finds out where the message with the given sequence is stored: on the server that leads the queue's stream,
// only on another replica, or nowhere. It passes the result to done.
func (w *World) Locate(seq uint64, done func(leader.Location, error)) {
	var found leader.Location
	w.runInBackground(func(err error) { done(found, err) }, func(ctx context.Context) (err error) {
		found, err = w.locate(ctx, seq)
		return err
	})
}

// locate does the blocking work of [World.Locate]. It reports Nowhere without asking NATS in two cases: if the stream
// has only one replica, or if the reply to a direct read might be too large for a leaf node's link.
func (w *World) locate(ctx context.Context, seq uint64) (leader.Location, error) {
	stream := w.Names.Stream(w.name)
	if w.replicas.Load() == 1 || !w.Wire.DirectSafe(stream) {
		return leader.Nowhere, nil
	}
	if s, err := w.Wire.ReadAtLeader(ctx, stream, wire.Look{Seq: seq}); s != nil || err != nil {
		return leader.AtStreamLeader, err
	}
	for range replicaProbes {
		answer, err := w.Wire.NC.RequestMsgWithContext(ctx, &nats.Msg{Subject: "$JS.API.DIRECT.GET." + stream, Data: fmt.Appendf(nil, `{"seq":%d}`, seq)})
		if err != nil {
			return leader.Nowhere, err
		}
		if lastValue(answer.Header["Nats-Stream"]) == stream { // a mirror gives its own name, and "not found" gives none
			return leader.OnlyOnReplica, nil
		}
	}
	return leader.Nowhere, w.checkReplicasCurrent(ctx, stream)
}

// checkReplicasCurrent returns an error if a replica of the stream is offline or lagging. Such a replica does not
// answer direct reads, so a search of the replicas might have missed a message that it holds.
func (w *World) checkReplicasCurrent(ctx context.Context, stream string) error {
	s, err := w.Wire.Stream(ctx, stream)
	if err != nil || s.CachedInfo().Cluster == nil {
		return err
	}
	for _, replica := range s.CachedInfo().Cluster.Replicas {
		if replica.Offline || !replica.Current {
			return errReplicaUnavailable
		}
	}
	return nil
}
