// Package backup copies all streams of an installation into a folder while agents run, and restores them.
//
// # Copying
//
// JetStream's snapshots do not fit. Each covers one stream at its own moment, while jobs move between streams. Before 2.15 a snapshot
// also fails when a block is removed meanwhile, and cannot be restored with a higher last sequence. So the messages are read with their
// sequences and times, in rounds. Each round adds what was stored since the previous one:
//
//	journals ──> bucket and other streams ──> dead letters ──> delayed jobs ──> queues
//
// A job leaves a stream only after its successor is stored: its copy in the queue, its dead letter, its newer version, or the jobs that
// its handler published. The journals come first, so whatever they call finished has its successors in the same round. A round that
// misses no message is therefore exact, and is the last one. Otherwise the copy ends after a few rounds, when they have become short. A
// job that the last round misses has ended, so the dead letters and the histories are read once more.
//
// The copies then hold messages that were removed during the backup. Reconciling drops those, and tells each journal of the jobs that
// the last round has missed.
//
// # Restoring
//
// The bucket is deleted first and restored last. Its absence shows that a restore was interrupted, and keeps agents from leading. Each
// queue continues at the present time in microseconds, as a new stream does, so no sequence is given twice.
//
// # Guarantees
//
//   - A job that was accepted before the backup began has ended, or runs after the restore.
//   - A backup without its checksum file is incomplete. Restoring checks every file before it changes anything.
//   - Both operations can be repeated after an interruption. A complete backup is never overwritten.
//   - Memory follows a journal's state and the traffic during the backup, not the size of the streams.
//
// # Non-guarantees
//
//   - A job that moves or ends during the backup can run again, and can have a dead letter too.
//   - If no round is exact, a job is lost that is replaced or retried twice within the last round.
//   - A queue in memory skips only ten million sequences, because the server keeps a record of each.
//   - The backup of a busy queue can slightly exceed the queue's size limits. Restoring it raises the limits, and the queue's next setup
//     resets them.
//   - An agent that cannot write heartbeats does not count as running.
package backup
