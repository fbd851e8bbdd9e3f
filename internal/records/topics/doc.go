// Package topics delivers broadcasts between apps over core NATS. Broadcasts are not stored in a stream, and no leader
// is involved.
//
//	app ──Publish──> NATS ──> one subscription per topic and agent ──> a buffer for each Subscriber ──Take──> app
//
// # Guarantees
//
//   - When [Hub.Subscribe] returns, the agent's NATS server has the subscription. The subscription survives reconnects.
//   - When [Hub.Publish] returns nil, that server has the broadcast. Broadcasts arrive in order if each is published
//     after the previous call has returned.
//   - A slow subscriber delays no one else. It loses its oldest broadcasts, and is told how many.
//   - Each buffer is bounded. So is the total of all buffers, apart from a small reserve and one broadcast per buffer.
//
// # Non-guarantees
//
//   - A broadcast arrives at most once. Broadcasts that are sent while an agent is disconnected from NATS are not
//     counted as dropped.
//   - The other servers of a cluster learn of a subscription a moment later.
package topics
