// Package replay runs a recorded workload through the scheduler of a queue's leader, on a simulated clock. It measures
// how fairly worker time was shared between tenants.
//
// # Guarantees
//
//   - Package queue makes every scheduling decision. The same trace and options give the same result.
//   - Shares are updated at every event, and compared with fair shares in windows whose length does not grow with the
//     number of jobs.
//   - The windows are consecutive. Each is long enough to run at least 20 average jobs per slot, and 20 per tenant.
//   - The input is read row by row, and the trace's notes count the skipped rows. An ambiguous value is an error,
//     unless the rest of the table or the [Format] resolves it.
//
// # Non-guarantees
//
//   - The network and the store take no time, no job fails, and all tenants have the same priority level and weight.
package replay
