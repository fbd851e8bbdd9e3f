// Package replay plays a recorded workload through the scheduler that a queue's leader runs, on a simulated clock, and measures how
// fairly worker time was shared.
//
// # Guarantees
//
//   - Every decision is made by package queue. The same trace and options give the same result.
//   - Shares are metered at every event, and judged in windows that do not grow with the number of jobs.
//   - The windows are consecutive. Each is long enough to run at least 20 average jobs per slot, and 20 per tenant.
//   - A table is read row by row. Rows that are left out are counted in the trace's notes, and a value that can be read in two ways is
//     an error unless the table or the [Format] decides it.
//
// # Non-guarantees
//
//   - The network and the store take no time, no job fails, and all tenants have one level and the same weight.
package replay
