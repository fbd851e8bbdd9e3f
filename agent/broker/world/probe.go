package world

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/leader"
)

// replicaProbes is how many direct reads look for a message. The server picks the replica that answers at random, so with three replicas
// all of them miss a particular one less than once in 100,000 times.
const replicaProbes = 32

var errReplicaUnavailable = errors.New("a replica of the stream is offline or behind")

// Locate implements leader.World.
func (w *World) Locate(seq uint64, done func(leader.Location, error)) {
	var found leader.Location
	w.runInBackground(func(err error) { done(found, err) }, func(ctx context.Context) (err error) {
		found, err = w.locate(ctx, seq)
		return err
	})
}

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
		if lastValue(answer.Header["Nats-Stream"]) == stream { // a mirror gives its own name, and an answer without a message none
			return leader.OnlyOnReplica, nil
		}
	}
	return leader.Nowhere, w.checkReplicasCurrent(ctx, stream)
}

// checkReplicasCurrent returns an error if a replica takes no part in direct reads just now.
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
