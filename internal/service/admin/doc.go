// Package admin implements the API calls that look up or change individual jobs, tenants and queues.
//
// These calls pause and resume, set weights and plans, purge, cancel and erase, and manage dead letters and delayed
// jobs. Most of them ask the queue's leader, or write a record that all agents watch. Package socket decides which
// callers may make each call.
//
// # Guarantees
//
//   - A call that fails halfway can be repeated.
//   - If a leader's answer was lost, the call reports an unknown count instead of zero.
//
// # Non-guarantees
//
//   - A call that takes several steps is not atomic.
package admin
