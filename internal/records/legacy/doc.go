// Package legacy holds the code that exists only for compatibility with older agents and their data.
//
// [Marks] and [Canceller] support fleets that include agents from before the leader decided about delayed jobs. The
// rest of the package takes over queues from agents that predate the journal.
//
// Those agents read a queue through JetStream consumers and do not ask a leader. A leader that ran alongside them would
// run nearly every job a second time. [Fleet] recognises them by their heartbeats. They keep attempts and backoffs in
// the coordination bucket, and [Store.Migrate] moves these records into the journal before the queue gets its first
// leader.
//
// # Guarantees
//
//   - A record is deleted from the bucket only after the journal has it. An interrupted migration is repeated from the
//     start.
//   - Any number of agents can migrate at once. Their journal writes are conditional on its last sequence, and they
//     never write after a leader has written.
//
// # Non-guarantees
//
//   - An old agent that starts alongside a leader can repeat the jobs that it takes before its heartbeat is seen, and
//     finished jobs that are still stored. The attempts that it records are not migrated.
//   - An attempt that ended with the crash of an old agent left no record, and does not count.
package legacy
