// Package locks decides which jobs may take a lock, and which waiting job gets a lock that has become free.
//
// A job names at most one lock, and a limit. It holds the lock from its first start until it ends. The queue asks [Table.MayStart] when
// the job's turn has come, and passes a job that may not start to [Table.Block]. Blocked jobs wait in lines: one line for each lock,
// level and tenant.
//
// When a lock has room, the table makes an offer to the first job of a line. An offer keeps that room until the job's tenant has its
// next turn in the queue's scheduler. So the table schedules nothing: it only says which jobs the scheduler may consider again. A job
// that must run alone stays in its line, and keeps its offer, while it waits for an idle worker.
//
// # Tenants that cannot start
//
// A job starts only when its lock is free and its tenant may start a job, both at the same moment. If the lock always waited for the
// tenant, it would stay idle while others could use it. If it never waited, a tenant that is busy with other jobs would never get it.
// So the table first passes such a tenant over, and waits for it only once it has shown that it does start jobs:
//
//	offer ──a limit holds the tenant, or a round of turns goes by──> passed over ──the tenant starts another job──> owed
//	owed ──the lock has room──> reservation ──its time is up──> passed over, and the next reservation lasts twice as long
//
// A reservation is an offer that nothing but time ends. The starvation guard uses one too, to give a lower level its turn.
//
// # Guarantees
//
//   - A job may start only while its lock has fewer holders than its own limit.
//   - The jobs of a line start in the order of their sequences.
//   - Offers go to the highest level first, and to the tenants of a level in turn. Only a turn that the starvation guard has given
//     stands in the way of a higher level.
//   - No wake-up is lost. A line whose first job fits has an offer, unless its [Group] is closed or has several other offers.
//   - A closed group keeps at most one offer that another line could use, and a paused group keeps none.
//   - Opening and closing a group takes constant amortized time, however many locks it waits for.
//   - A blocked job takes less than 100 bytes, and about two in a flood of one line. There is no clock, mutex or I/O, and no result depends on the order of a map.
//
// # Non-guarantees
//
//   - A Table is not safe for several goroutines.
//   - A job can wait for as long as other tenants' jobs with higher limits keep the lock above its own limit.
//   - A tenant that cannot start misses at least one turn before the lock waits for it.
//   - A holder keeps its own level. It does not inherit that of the jobs which wait for it.
//   - Only the holders are in the journal. A new leader finds the blocked jobs again, and the turns start afresh.
package locks
