// Package priority picks the priority level of a queue that is served next, and uses package fairshare to pick a tenant
// within that level. Priorities are strict unless a starvation guard is set.
//
// # Concepts
//
// A queue has levels, and level 0 is the highest. In strict order, the highest level with waiting jobs always goes next.
// Within a level, tenants take turns according to their weights.
//
// With a starvation guard of N, each level counts its deliveries since a lower level last ran. It counts only while a
// lower level has jobs, and the count stops at N. Deliveries of higher levels do not reset the count. A level whose count
// is N gives one turn to the next lower level that has jobs, and that level applies the same rule:
//
//	guard 10, waiting 20 high, 2 medium, 1 low:   H×10 M H×10 M L
//	guard 10, all three flooded, of each 121:     110 high, 10 medium, 1 low
//
// The [Queue] is a pure value: no clock, lock, goroutine, random number or logger. DESIGN.md has the proofs.
//
// # Guarantees
//
//   - Strict: without a guard, no level gets a turn while a higher level has jobs.
//   - Guarded: while level l has jobs, l or a lower level gets at least one turn in any (N+1)^l deliveries. Level l itself
//     gets at least one in any 2(N+1)^l, because it may have to pass a turn on. While a higher level has jobs, no lower
//     level gets two turns in a row, however long or old its backlog is.
//   - Fair within each level, with the bounds of package fairshare, even when other levels run in between.
//   - The cost of a call does not depend on how many jobs wait.
//
// # Non-guarantees
//
//   - The caller decides the order among different queues.
//   - A new Queue starts with all counts and passes at zero.
package priority
