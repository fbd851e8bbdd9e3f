// Package delayed decides, at a queue's leader, what becomes of jobs that were published for later.
//
// Such a job is stored in a stream of its own, and is copied into the queue when it is due. Those are two streams, and nothing changes
// both at once. So the leader decides first, in the journal, and the copying and deleting follow:
//
//	stored ──Enter──> entering ──Admit──> entered: the copy is the job
//	   │                 │
//	   └──────End────────┴──> ended: cancelled, replaced or expired
//
// A copy only carries the job. It counts when [Table.Admit] says so, which is asked before every first delivery. It therefore does no
// harm that a copy is made twice, or while its job is being cancelled.
//
// The [Table] also knows which delayed job holds an id, because JetStream forgets that at a restart once the job has fallen due, and
// because the publishers of jobs without a delay must know.
//
// # Guarantees
//
//   - A job either ends while it is delayed, or one copy of it is admitted.
//   - The original of such a job is named by [Table.Removals] until [Table.Removed] is called, under this leader or the next.
//   - A job that is merely stored has no entry, once its id's window is over. Entries that only hold an id or a doubt are bounded in number.
//   - There is no clock, lock or I/O, and no result depends on the order of a map.
//
// # Non-guarantees
//
//   - A Table is not safe for several goroutines.
//   - An entry goes when its original is removed and no other copy is expected. JetStream's window of ids then has to refuse the copy of a
//     mover that has stood still.
package delayed
