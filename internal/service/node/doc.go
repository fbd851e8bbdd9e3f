// Package node holds the state that an agent's services share: the NATS connection, a member for each queue, and the
// capsules.
//
// A member is this agent's participant in one queue. It talks to the queue's leader, and may be the leader itself. A
// capsule serves an app's pulls from a list of queues. A [Node] keeps its set of members and capsules, the roster,
// consistent while reloads and pulls change it. A [Publisher] stores jobs, and a settler sends their results to the
// queue's leader.
//
// A node is built in two steps. [New] needs only the configuration, so the sockets and the other services can be built
// before NATS is reachable. [Node.Join] then connects the node.
//
// # Guarantees
//
//   - A queue or capsule is in the roster before the configuration or the group names it. Queues and configured
//     capsules are never removed.
//   - Once a drain has begun, no queue or capsule is added.
//   - When this agent stores a job, it notifies the capsules before it answers the publisher.
//
// # Non-guarantees
//
//   - The capsules get a new definition shortly after the group has adopted it; see [Node.Definition].
package node
