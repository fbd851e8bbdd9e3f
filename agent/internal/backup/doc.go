// Package backup copies all streams of an installation into a folder while agents run, and restores them.
//
// # Copying
//
// JetStream's snapshots do not fit. Each covers one stream at its own moment, while jobs move between streams. Before 2.15 a snapshot
// also fails when a block is removed meanwhile, and cannot be restored with a higher last sequence. So the messages are read with their
// sequences and times, in rounds. Each round adds what was stored since the previous one:
//
//	journals ──> bucket, schedules, dead letters and delayed jobs ──> queues ──> events and other streams
//
// A job leaves a stream only after its successor is stored: its copy in the queue, its dead letter, its newer version, or whatever its
// handler has published. The journals come first, so whatever they call finished has its successors in the same round. In the same way, a
// schedule's progress comes before the job of its tick, and a queue's copy of an event comes before the event. So a round that misses
// no message is exact, and is the last one. A missed message shows as a gap in the sequences.
//
// Under load, leaders remove messages faster than a round takes. So the backup asks them to stop that for a moment; see package
// backuphold. The proof stays the same, and a backup without an exact round says so.
//
// Some messages are superseded within their own stream, and no hold stops that: a record of the bucket, a schedule, and a delayed job
// that falls due. After a gap, such a stream is read on until it has no more messages, which finds every successor.
//
// The copies then hold messages that were removed during the backup. Reconciling drops those. If the last round was not exact, it also
// tells each journal of the jobs that were missed.
//
// # Restoring
//
// The bucket is deleted first and restored last. Its absence shows that a restore was interrupted, and keeps agents from leading. Each
// queue continues at the present time in microseconds, as a new stream does, so no sequence is given twice.
//
// # Guarantees
//
//   - If Create returns no error, a job that was accepted before the backup began runs after the restore, or has ended. What its handler
//     had published by then is in the backup too.
//   - Restoring checks the account's limits and the server's before it deletes anything.
//   - A backup without its checksum file is incomplete. Restoring checks every file before it changes anything.
//   - Both operations can be repeated after an interruption. A complete backup is never overwritten.
//   - Memory follows a journal's state and the traffic during the backup, not the size of the streams.
//
// # Non-guarantees
//
//   - A job that moves or ends during the backup can run again, and can have a dead letter too.
//   - A queue that is full, and whose jobs end within a round, never has an exact round: its publishers need the room.
//   - A cluster does not say how much room its servers have, and an identity without the rights to create and update streams cannot
//     ask a single server either. Nor does an account without tiers report how many replicas other applications' reservations have. A
//     restore can then still fail after it has deleted streams.
//   - Events keep their times, because leaders recognize repeated copies by them. So an event can expire in the backup before each of its
//     subscribers has copied it. A restore warns if the backup is older than events.max_age.
//   - A queue in memory skips only ten million sequences, because the server keeps a record of each.
//   - The backup of a busy queue can slightly exceed the queue's size limits. Restoring it raises the limits, and the queue's next setup
//     resets them.
//   - An agent that cannot write heartbeats does not count as running.
package backup
