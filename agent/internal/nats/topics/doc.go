// Package topics passes broadcasts between apps, over core NATS. No stream stores them, and no leader has a part.
//
//	app ──Publish──> NATS ──> one subscription per topic and agent ──> a buffer for each Subscriber ──Take──> app
//
// # Guarantees
//
//   - When [Hub.Subscribe] returns, the agent's NATS server has the subscription. It outlasts reconnects.
//   - When [Hub.Publish] returns nil, that server has the broadcast. Broadcasts that follow each other in this way arrive in order.
//   - A slow subscriber holds up nobody. It loses its oldest broadcasts, and learns how many.
//   - A buffer is bounded, and so are all of them together, apart from a small reserve and one broadcast for each.
//
// # Non-guarantees
//
//   - A broadcast arrives at most once. Nobody counts those that are sent while an agent has no connection to NATS.
//   - Other servers of a cluster learn of a subscription a moment later.
package topics
