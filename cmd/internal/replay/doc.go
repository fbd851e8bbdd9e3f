// Package replay plays a recorded workload through the scheduler that a queue's leader runs, on a simulated clock, and measures how
// fairly worker time was shared.
//
// # Guarantees
//
//   - Every decision is made by package queue. The same trace and options give the same result.
//
// # Non-guarantees
//
//   - The network and the store take no time, no job fails, and all tenants have one level and the same weight.
package replay
