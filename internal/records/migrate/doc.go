// Package migrate opens the stores of version 0.0.1, which kept no journal. Its agents kept attempts and backoffs in the
// coordination bucket, and [Store.Migrate] moves these records into the journal before the queue gets its first leader.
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
//   - Agents of that version must have stopped. They ask no leader, so they would run nearly every job a second time.
//   - An attempt that ended with the crash of such an agent left no record, and does not count.
package migrate
