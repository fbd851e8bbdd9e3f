// Package backup copies all streams of an installation into a folder while agents run, and restores them.
//
// # Copying
//
// JetStream's own snapshots are unsuitable. Each captures one stream at a different moment, while jobs move between
// streams. Before NATS 2.15, a snapshot also fails if a block is removed meanwhile, and cannot be restored with a
// higher last sequence. So this package reads the messages, with their sequences and times, in rounds. Each round
// copies the messages that were stored since the previous round, in this order:
//
//	journals ──> bucket, schedules, dead letters and delayed jobs ──> queues ──> events and other streams
//
// A job leaves a stream only after its successor is stored. The successor is its copy in the queue, its dead letter,
// its newer version, or a job that its handler has published. The journals are read first, so the same round finds the
// successors of every job that they record as finished. Likewise, a schedule's progress is read before the job of its
// tick, and a queue's copy of an event before the event.
//
// A round is exact if it misses no message, and the first exact round ends the backup. A missed message shows as a gap
// in the sequences.
//
// Under load, leaders remove messages before a round can read them. So the backup requests a hold, during which leaders
// postpone removals; see package backuphold. Exactness is still proved by the absence of gaps, and a backup without an
// exact round reports that.
//
// Some messages are superseded within their own stream, even during a hold: a record in the bucket, a schedule, and a
// delayed job that falls due. After a gap, such a stream is read to its very end, which finds every successor.
//
// After the rounds, the copies still contain messages that were removed during the backup. Reconciliation drops them.
// If the last round was not exact, it also records the missed jobs as finished in each journal.
//
// # Restoring
//
// The bucket is deleted first and restored last. Its absence shows that a restore was interrupted, and keeps agents
// from leading. Each queue's sequences continue at the current time in microseconds, as in a new stream, so no sequence
// is used twice.
//
// A single server syncs each restored message, and gives up on a chunk that takes five seconds. So its chunks are small.
// An embedded server runs without syncs instead. The restore syncs its store after deleting the bucket, before restoring
// the bucket, and at the end. Block files would be as quick, but they stay uncompressed, and NATS counts them twice.
//
// # Guarantees
//
//   - If Create returns no error, every job that was accepted before the backup began either runs after the restore, or
//     has ended. The backup also has the jobs that an ended job's handler had published.
//   - A backup on the disk of an embedded store fails before it takes the room that new jobs need.
//   - A restore checks the limits of the account and the server, and the disk of an embedded server, before it deletes
//     anything.
//   - A backup without its checksum file is incomplete. A restore checks every file before it changes anything.
//   - Both operations can be repeated after an interruption. A complete backup is never overwritten.
//   - Memory use depends on the size of a journal's state and on the traffic during the backup, not on the size of the
//     streams.
//
// # Non-guarantees
//
//   - A job that moves or ends during the backup can run again, and can have a dead letter too.
//   - A full queue whose jobs end within one round never has an exact round, because its publishers need the space of
//     the finished jobs.
//   - A restore can still fail after it has deleted streams, if the free storage cannot be determined. A cluster does
//     not report the free storage of its servers. A user without the rights to create and update streams cannot ask a
//     single server either. An account without tiers does not report how many replicas other applications' reservations
//     have.
//   - The disk of an external server is not known, so a backup or a restore can fill it.
//   - Events keep their times, because leaders use those to recognize repeated copies. So an event in the backup can
//     expire before all of its subscribers have copied it. A restore warns if the backup is older than events.max_age.
//   - A queue in memory skips only ten million sequences, because the server keeps a record of each.
//   - The backup of a busy queue can slightly exceed the queue's size limits. Restoring it raises the limits, and the
//     queue's next setup resets them.
//   - An agent that cannot write heartbeats does not count as running.
package backup
