// Package spare has the rule of fair_share.spare_slots: a busy tenant leaves free the slots that quiet tenants usually
// need. Turns cannot do that, because they only decide who gets a slot that is already free.
//
// Few is an eighth of the slots, and at least one. A tenant is quiet while at most few of its jobs run, and at most few
// wait. Usual is the number of slots that quiet tenants hold, averaged over about 30 seconds. The queue keeps
// usual + √usual slots for them, and at most three quarters of all. At least one of those stays free. A tenant that
// runs few jobs or more may not take a kept slot. There are two exceptions:
//
//   - A backlog of quick jobs may, because it gives the slots back at once.
//   - While another backlog would take the slot anyway, the turns decide. The tenants with many slow jobs then leave
//     only the kept slots to all others together.
//
// [Fleet] counts the slots, and [Rule] decides.
//
// # Guarantees
//
//   - A tenant that runs fewer than few jobs is never held, so a queue never stalls.
//   - No slot is kept if the fleet's size is unknown or under four, or if no other tenant has had a job for a day.
//
// # Non-guarantees
//
//   - No running job is stopped. A quick backlog that has taken every slot keeps them if its jobs then hang.
//   - If a worker outlives its agent, its slots seem free until the next agent has adopted its jobs.
//   - Each busy tenant may run few jobs, so eight tenants that hang together can take every slot.
package spare
