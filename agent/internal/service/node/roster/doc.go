// Package roster lists an agent's seats, one for each queue, and its capsules.
//
// Members, sockets and the group read the roster from their own goroutines, without a lock. So a [Roster] never changes: each change
// returns a copy, which the agent publishes atomically.
//
// # Guarantees
//
//   - No method changes which seats and capsules a roster has.
//   - Every capsule that Readers or AdHoc names is in the same roster.
//   - Grow adds all new queues and capsules, or none.
//
// # Non-guarantees
//
//   - Ad hoc capsules leave again. Look a name up in the roster that gave it, because a later roster may lack it.
package roster
