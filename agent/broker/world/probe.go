package world

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/leader"
)

// replicaProbes is how many direct reads search the replicas for a message. The server picks a replica at random for
// each read. With three replicas, the chance that all reads miss a particular one is below 1 in 100,000.
const replicaProbes = 32

var errReplicaUnavailable = errors.New("a replica of the stream is offline or behind")

// Locate implements [leader.World]. It finds out whether the message seq is on the stream's leader, only on a replica,
// or nowhere.
func (w *World) Locate(seq uint64, done func(leader.Location, error)) {
	var found leader.Location
	w.runInBackground(func(err error) { done(found, err) }, func(ctx context.Context) (err error) {
		found, err = w.locate(ctx, seq)
		return err
	})
}

// locate is the blocking part of Locate. It reports Nowhere without asking if the stream has one replica, or if direct
// reads are unsafe.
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
// answer direct reads.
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
