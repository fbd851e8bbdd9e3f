// Package provision makes the streams in NATS match the current queue definitions, and detects when they no longer
// match.
//
// A [Reconciler] creates or updates the coordination bucket and each queue's streams, and then lets the node serve and
// lead the queue. Afterwards it audits the streams, their sources and their replicas, and keeps the agent from leading
// while that would be unsafe.
//
// # Guarantees
//
//   - A definition takes effect in the queue's streams first, and in the capsules afterwards.
//   - One goroutine applies all definitions, so an older definition never overwrites a newer one.
//   - An agent does not begin to serve on a server that is proven not to sync, unless the configuration allows that.
//     A cluster whose queues exist is the exception. It is measured in the background, and all agents warn of a failure.
//   - A step that fails is retried until it succeeds, and the agent's status says why it fails.
//
// # Non-guarantees
//
//   - A change that an operator makes in NATS is noticed only at the next audit, and usually only by the queue's
//     leader.
package provision
