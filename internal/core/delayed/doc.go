// Package delayed decides, at a queue's leader, what happens to jobs that were published with a delay.
//
// A delayed job is stored in a separate stream, where a handle identifies it. This message is the original. When the
// job is due, the mover copies it into the queue's stream and deletes the original. No operation changes both streams
// atomically. So the leader first records its decision in the journal, and the copying and deleting follow:
//
//	stored ──Enter──> entering ──Admit──> entered: the copy is the job
//	   │                 │
//	   └──────End────────┴──> ended: cancelled, replaced or expired
//
// A copy counts as a job only if [Table.Admit] accepts it, and the leader calls Admit before every first delivery. It
// is therefore harmless if a job is copied twice, or is copied while it is being cancelled.
//
// The [Table] also tracks which delayed job holds each deduplication id. When JetStream restarts, it forgets the ids
// of the jobs that have fallen due. Publishers of jobs without a delay also need to know the holder.
//
// After a kill, NATS can forget that it has deleted an original. So the journal keeps a floor: a time by which all due
// jobs have left the stream. Each removed job above the floor has a small entry instead. A job that returns is deleted
// if its entry has its end. Any other becomes a dead letter, because a wrong guess must not lose a job. See
// [Table.Revival].
//
// # Guarantees
//
//   - Either a job ends while it is delayed, or exactly one copy of it is admitted.
//   - [Table.Removals] reports the original of such a job until [Table.Removed] is called, under this leader or the
//     next.
//   - A job that is merely stored has no entry once its dedup window is over. The number of entries that only hold an
//     id or guard against a late copy is bounded.
//   - There is no clock, lock or I/O, and no result depends on the order of a map.
//
// # Non-guarantees
//
//   - A Table is not safe for concurrent use.
//   - An entry is dropped when its original is removed and no other copy is expected. A mover must therefore keep
//     to [CopyStepTimeout]. If a copy that was sent in time takes another six minutes to be stored, only JetStream's
//     deduplication can refuse it, and only if an earlier copy was stored. A mover must also call [Table.Enter]
//     before it resends a copy, or the table does not expect a second one.
//   - Above the floor, the table remembers only the latest [MaxGone] jobs that were removed early, and as many that were
//     due. So the guard weakens if more than MaxGone jobs fall due within [FloorMargin]. A due job that cannot enter its
//     queue holds the floor back.
package delayed
