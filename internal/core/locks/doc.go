// Package locks decides which jobs may take a lock, and which waiting job gets a lock that has become free.
//
// A job names at most one lock, and a limit on the lock's concurrent holders. It holds the lock from its first start
// until it ends. The queue calls [Table.MayStart] when the job's turn has come, and passes a job that may not start to
// [Table.Block]. Blocked jobs wait in wait lists: there is one list for each lock, priority level and tenant.
//
// When a lock has free capacity, the table makes an offer to the first job of a wait list. The offer holds that
// capacity until the job's tenant has its next turn in the queue's scheduler. So the table schedules nothing: it only
// says which jobs the scheduler may consider again. A job that must run alone stays in its wait list, and keeps its
// offer, while it waits for an idle worker.
//
// # Tenants that cannot start
//
// A job starts only when its lock is free and its tenant may start a job, both at the same moment. If the lock always
// waited for the tenant, it would stay idle while other tenants could use it. If it never waited, a tenant that is busy
// with other jobs would never get it. So the table first skips such a tenant, and waits for it only after it has shown
// that it does start jobs:
//
//	offer ──a limit holds the tenant, or a round of turns goes by──> skipped ──the tenant starts another job──> owed
//	owed ──the lock has capacity──> reservation ──it times out──> skipped, and the next reservation lasts twice as long
//
// A reservation is an offer that is not withdrawn until it times out. The starvation guard also uses a reservation, to
// give a lower level its turn.
//
// # Guarantees
//
//   - A job may start only while its lock has fewer holders than the job's own limit.
//   - The jobs of a wait list start in the order of their sequences.
//   - Offers go to the highest level first, and to the tenants of a level in turn. Only a turn that the starvation
//     guard has granted can delay a higher level.
//   - No wake-up is lost. A wait list whose first job fits has an offer, unless its [Group] is closed or has several
//     other offers.
//   - A closed group keeps at most one offer that another wait list could use, and a paused group keeps none.
//   - Opening and closing a group takes constant amortized time, however many locks it waits for.
//   - A blocked job takes less than 100 bytes, and about two bytes when many consecutive jobs share a wait list.
//   - There is no clock, mutex or I/O, and no result depends on the order of a map.
//
// # Non-guarantees
//
//   - A Table is not safe for concurrent use.
//   - A job can wait for as long as other tenants' jobs with higher limits keep the number of holders at or above its
//     own limit.
//   - A tenant that cannot start misses at least one turn before the lock waits for it.
//   - A holder keeps its own level. It does not inherit the level of the jobs that wait for it.
//   - Only the holders are in the journal. A new leader finds the blocked jobs again, and the turns start afresh.
package locks
