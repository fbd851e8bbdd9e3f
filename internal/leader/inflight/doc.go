// Package inflight tracks the jobs that occupy a slot at this agent. It is the agent's only record of them.
//
// A job enters its queue's [Table] when the leader's response to a take (a request for jobs) arrives. It leaves when
// the leader has confirmed its settlement, or has revoked it. Everything else is derived from the table: the heartbeat
// lists its jobs, and the [Load] of a capsule's queue and a session's [Worker] count them. The delivery registry adds
// the tokens and leases that apps see, and counts no slots.
//
//	take answered ──> Add ──> Assign ──> (Revoke, keeping the slot) ──> Settling ──> Settled
//
// # Guarantees
//
//   - A job counts in its loads from Assign until it leaves the table, and is subtracted from them exactly once.
//   - A worker runs at most one isolated job, and no other job beside a job that must run alone, across all queues and
//     capsules.
//
// # Non-guarantees
//
//   - A table belongs to the goroutine that serves its queue. Only loads, workers and [Job.Revoked] may be read from
//     other goroutines.
package inflight
