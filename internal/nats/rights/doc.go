// Package rights lists the NATS permissions that an identity needs to run an agent with given queues, or to set those
// queues up. It also holds the table of the streams that a queue can have; see [Kind]. The package does no I/O.
//
// # Permissions and rights
//
// A [Permission] is an entry that an operator adds to a NATS user: a direction, a subject and a purpose. [OfAgent] and
// [OfSetup] list them. A [Right] is a permission together with a probe, which is a request without effect. The access
// check sends the probe to find out whether an identity has the permission. A [Group] holds the rights for one stream.
//
//	queues ──> kinds ──> groups ──> rights ──┬──> permissions, which are printed
//	                                         └──> probes, which the access check sends
//
// When you make the broker send a new request to NATS, add its right here. Two tests keep the lists exact. One runs
// agents with only these permissions, and the other removes each permission in turn.
//
// # Guarantees
//
//   - The permissions of [OfAgent] suffice for an agent that does not set up its queues. Together with those of
//     [OfSetup], they suffice for an agent that does.
//   - A probe changes and stores nothing, no matter who sends it or which streams exist.
//   - [Right.Tried] returns a subject that the right allows.
//
// # Non-guarantees
//
//   - Wildcard subjects are not restricted to one agent, so the agents of one account are not protected from each other.
package rights
