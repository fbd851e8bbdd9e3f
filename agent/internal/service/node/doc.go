// Package node is one agent's part in the fleet: its connection to NATS, its member of each queue, and the capsules that serve its apps.
//
// A [Node] holds what all services share, and keeps the set of queues and capsules consistent while reloads and pulls change it. Two small
// types carry jobs through it: a [Publisher] stores them, and a settler passes their results to the queue's leader.
//
// A node is made in two steps. [New] needs nothing but the settings, so that the sockets and the other services can be built before NATS
// is reachable. [Node.Join] then connects it.
//
// # Guarantees
//
//   - A queue or capsule is in the roster before the settings or the group name it. Queues and configured capsules never leave it.
//   - Once a drain has begun, no queue or capsule is added.
//   - The capsules hear of a job that this agent has stored before its publisher is answered.
//
// # Non-guarantees
//
//   - The capsules follow a new definition a moment after it has come into force; see [Node.Definition].
package node
