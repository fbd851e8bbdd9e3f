// This file lists an agent's capsules and its member handles, one for each queue.
//
// Members, sockets and the group read the roster from their own goroutines, without a lock. A [Roster] is therefore
// immutable: each change returns a copy, which the node publishes atomically.
//
// # Guarantees
//
//   - No method changes which members and capsules a roster has.
//   - Every capsule that Readers or AdHoc names is in the same roster.
//   - Grow adds all new queues and capsules, or none.
//
// # Non-guarantees
//
//   - Ad hoc capsules can be removed. Look a name up in the roster that returned it, because a later roster may lack
//     it.

package node
