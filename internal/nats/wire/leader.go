package wire

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// A stream's leader is not the only server that answers STREAM.INFO. Every replica does while the stream has no leader.
// The stream's preferred server also does for ten seconds after it has joined the stream's group, even beside a leader.
// A replica answers from its own store, which is empty if the server has lost its disk. Its copy of the stream's
// configuration can be old too.

// leaderAnswerWait is how long the answer of a stream's leader is awaited after a replica has answered first.
const leaderAnswerWait = 500 * time.Millisecond

// ErrLeaderless means that a replica supplied a stream's info, usually because the stream has no leader. Confirmed
// messages may then be missing from the counts. The info received so far is returned with the error. It wraps
// [ErrUnavailable].
var ErrLeaderless = Explain(ErrUnavailable, "the stream's NATS servers have not elected a leader")

// Roughly wraps a call that reads a stream's info, and accepts a possibly stale result from a stream that has no
// leader. It returns its arguments unchanged, except that [ErrLeaderless] becomes nil. Use it only for figures on which
// no decision depends.
func Roughly[T any](result T, err error) (T, error) {
	if errors.Is(err, ErrLeaderless) {
		err = nil
	}
	return result, err
}

// FromReplica reports whether a stream's info with this cluster section came from a server other than the stream's
// leader. A server lists every replica but itself, so only a follower lists the leader.
func FromReplica(c *jetstream.ClusterInfo) bool {
	return c != nil && (c.Leader == "" || slices.ContainsFunc(c.Replicas, func(p *jetstream.PeerInfo) bool { return p.Name == c.Leader }))
}

// fromFollower reports whether the info came from a replica that knows the leader. The leader answers too, but later.
func fromFollower(c *jetstream.ClusterInfo) bool { return FromReplica(c) && c.Leader != "" }

// requestOfLeader sends a STREAM.INFO request, and skips answers until the stream's leader gives one.
func (w *Wire) requestOfLeader(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	answers, err := w.NC.SubscribeSync(w.NC.NewInbox())
	if err != nil {
		return nil, err
	}
	defer func() { _ = answers.Unsubscribe() }() // it fails only if the subscription has ended already
	if err := w.NC.PublishRequest(m.Subject, answers.Subject, m.Data); err != nil {
		return nil, err
	}
	for {
		answer, err := answers.NextMsgWithContext(ctx)
		if err != nil {
			return nil, err
		}
		var info struct {
			Cluster *jetstream.ClusterInfo `json:"cluster"`
		}
		if json.Unmarshal(answer.Data, &info) == nil && info.Cluster != nil && !FromReplica(info.Cluster) {
			return answer, nil
		}
	}
}

// askLeader repeats a STREAM.INFO request that a follower has answered, and decodes the leader's answer into info. It
// reports whether the leader has answered in time.
func (w *Wire) askLeader(ctx context.Context, stream string, request, info any) bool {
	return w.callAPI(ctx, w.requestOfLeader, leaderAnswerWait, "STREAM.INFO."+stream, request, info) == nil
}

// describedStream is a stream's handle with the info that the stream's leader has supplied.
type describedStream struct {
	jetstream.Stream
	info *jetstream.StreamInfo
}

// CachedInfo returns the leader's info.
func (s describedStream) CachedInfo() *jetstream.StreamInfo { return s.info }

// withInfoOfLeader returns the handle with the leader's info, if a follower has supplied its present info and the
// leader answers too. Otherwise it returns the handle unchanged.
func (w *Wire) withInfoOfLeader(ctx context.Context, stream jetstream.Stream) jetstream.Stream {
	have, info := stream.CachedInfo(), new(jetstream.StreamInfo)
	if fromFollower(have.Cluster) && w.askLeader(ctx, have.Config.Name, struct{}{}, info) {
		return describedStream{stream, info}
	}
	return stream
}
