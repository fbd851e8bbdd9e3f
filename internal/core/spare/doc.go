// Package spare has the rules of fair_share.spare_slots and fair_share.slow_start, which keep slow and hanging jobs from
// collecting every slot. Turns cannot do that, because they only decide who gets a slot that is already free.
//
// [Fleet] counts the slots, and [Rule] decides. Few is an eighth of the slots, and at least one. A job is slow once it
// has run for a second, and quick if it ends sooner.
//
// # Spare slots
//
// A busy tenant leaves free the slots that quiet tenants usually need. A tenant is quiet while at most few of its jobs
// run, and at most few wait. Usual is the number of slots that quiet tenants hold, averaged over about 30 seconds. The
// queue keeps usual + √usual slots for them, and at most three quarters of all. At least one of those stays free. A
// tenant that runs few jobs or more may not take a kept slot. There are two exceptions:
//
//   - A backlog of quick jobs may, because it gives the slots back at once. With the slow start, that holds only under
//     ten slots.
//   - While another backlog would take the slot anyway, the turns decide. The tenants with many slow jobs then leave
//     only the kept slots to all others together.
//
// # The slow start
//
// Jobs that may never end get only half of what is left. A tenant is trusted from the success of a slow job, for twice
// that job's time, or until a slow job fails or none of its jobs runs or waits. The running jobs of any other tenant are doubtful. While its backlog has
// shown quick jobs, only the slow ones are. A tenant is held while it has as many doubtful jobs as all doubtful jobs
// leave slots. So the first hanging tenant gets half of the fleet, and the next a quarter. The slots of other jobs count
// as left, because they will come free. Without a recent failure, a held tenant may still start a kind that it is not running.
//
// # Guarantees
//
//   - A tenant that runs fewer than few jobs is never held, so a queue never stalls.
//   - Nobody is held if the fleet's size is unknown, or if no other tenant has had a job for a day.
//   - No slot is kept in a fleet of under four slots. The slow start works from two slots on.
//
// # Non-guarantees
//
//   - No running job is stopped. A quick backlog or a trusted tenant keeps the slots that it has if its jobs then hang.
//   - Each busy tenant may run few jobs, so eight tenants that hang together can take every slot. Those that hang one after
//     another get more: with the slow start, four can take 20 slots.
package spare
