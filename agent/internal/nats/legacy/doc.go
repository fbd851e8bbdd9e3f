// Package legacy has the code that serves only older agents and their data.
//
// [Marks] and [Canceller] are for fleets with agents from before the leader decided about delayed jobs. The rest takes over queues
// from agents that predate the journal.
//
// Those agents read a queue through JetStream consumers and ask no leader, so beside them a leader would run nearly every job
// a second time. [Fleet] recognises them by their heartbeats. They keep attempts and backoffs in the coordination bucket, and
// [Store.Migrate] moves those into the journal before the queue has its first leader.
//
// # Guarantees
//
//   - A record leaves the bucket only after the journal has it. An interrupted migration is repeated from the start.
//   - Any number of agents can migrate at once. They write behind the journal's fence, and never after a leader has written.
//
// # Non-guarantees
//
//   - An old agent that starts beside a leader can repeat the jobs that it takes before its heartbeat is seen, and finished
//     jobs that are still stored. The attempts that it records are not migrated.
//   - An attempt that ended with the crash of an old agent left no record, and does not count.
package legacy
