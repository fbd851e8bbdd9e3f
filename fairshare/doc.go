// Package fairshare picks the tenant whose job runs next, so that tenants get shares in proportion to their weights. It
// uses only integer arithmetic.
//
// # Concepts
//
// A key is the name of a tenant. A turn is the start of one job. A weight says how many turns a tenant gets relative to
// other tenants.
//
// Every tenant with waiting jobs has a pass, which is its position in virtual time. The tenant with the lowest pass goes
// next, and each turn adds 1/weight to its pass. A tenant of weight 3 advances a third as far, and so is picked three
// times as often. This is stride scheduling (Waldspurger and Weihl, 1995). A tenant that has jobs again after being idle
// starts at
//
//	max(its own pass, virtual time)
//
// where virtual time is the pass at which the latest turn began. This is the rule of start-time fair queueing (Goyal,
// Vin and Cheng, 1996). A tenant whose pass is ahead of virtual time has a debt. The first argument keeps a tenant from
// cancelling its debt by going idle, and the second keeps it from saving up credit while it is idle. If passes are equal,
// the tenant whose job arrived first goes next.
//
//	        Next: the lowest pass            Serve: pass += 1/weight of the job
//	Wake --------------------------> turn ----------------------------------------> …
//
// The [Picker] is a pure value: no clock, lock, goroutine, random number or logger. DESIGN.md has the proofs.
//
// # Guarantees
//
//   - Fair: if two tenants with constant weights have both had jobs since a common start, their served/weight differs by
//     at most one turn each, at every moment. Weights 3 and 1 give 3 turns and 1 turn in every window of four.
//   - One-sided: over any interval in which a tenant always has jobs, no other tenant gets ahead of it in served/weight
//     by more than one turn each, however often the other tenant goes idle and returns.
//   - Work-conserving: as long as any tenant has jobs, Next returns a tenant.
//   - Deterministic: no turn depends on the order of the calls of Wake, or on the order of a map.
//   - Cheap: each call takes O(log tenants). Only tenants that have jobs or a debt use memory.
//
// # Non-guarantees
//
//   - A turn counts a job, not its duration. [TimePicker] shares worker time, and [Picker.ChargeCost] a declared cost.
//   - New tenants start at virtual time. If new tenants alone keep all workers busy, they are all served before any
//     existing tenant gets a second turn.
//   - A change of weight affects only future turns. Earlier turns stay charged at the old weight.
//   - All debts are dropped when no tenant has jobs, because no tenant is left to be compensated.
package fairshare
