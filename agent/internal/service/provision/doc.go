// Package provision makes NATS match the definitions in force, and notices when it no longer does.
//
// A [Reconciler] creates or updates the coordination bucket and each queue's streams, and then lets the node serve and lead the queue.
// Afterwards it audits the streams, their sources and their replicas, and keeps the agent from leading while that would be unsafe.
//
// # Guarantees
//
//   - A definition takes effect in the queue's streams first, and in the capsules afterwards.
//   - One goroutine applies all definitions, so a newer one never loses to an older one.
//   - A step that fails is repeated until it succeeds, and the agent's status says why it fails.
//
// # Non-guarantees
//
//   - A change that an operator makes in NATS is noticed only at the next audit, and usually only by the queue's leader.
package provision
