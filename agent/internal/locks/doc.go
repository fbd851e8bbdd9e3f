// Package locks decides which jobs may take a lock, and which waiting job gets a lock that has become free.
//
// A job names at most one lock, and a limit. It holds the lock from its first start until it ends. The queue asks [Table.MayStart] when
// the job's turn has come, and passes a job that may not start to [Table.Block]. Blocked jobs wait in lines: one line for each lock,
// level and tenant.
//
// When a lock has room, the table makes an offer to the first job of a line. An offer reserves that room until the job's tenant has its
// next turn in the queue's scheduler. So the table schedules nothing: it only says which jobs the scheduler may consider again. A job
// that must run alone stays in its line, and keeps its offer, while it waits for an idle worker.
//
// # Guarantees
//
//   - A job may start only while its lock has fewer holders than its own limit.
//   - The jobs of a line start in the order of their sequences.
//   - Offers go to the highest level first, and to the tenants of a level in turn. An offer never stands in the way of a higher level.
//   - After each call, every line whose first job fits has an offer, unless its [Group] is closed. So no wake-up can be lost.
//   - A closed group keeps no offer that another line could use.
//   - A blocked job takes less than 100 bytes, and about two in a flood of one line. There is no clock, mutex or I/O, and no result depends on the order of a map.
//
// # Non-guarantees
//
//   - A Table is not safe for several goroutines.
//   - A job can wait for as long as other tenants' jobs with higher limits keep the lock above its own limit.
//   - A tenant misses its turn if its group is closed at the moment when the lock becomes free.
//   - Only the holders are in the journal. A new leader finds the blocked jobs again, and the turns start afresh.
package locks
