// Package inflight is an agent's one record of the jobs that occupy a slot at it.
//
// A job enters its queue's [Table] when the leader's answer to a take arrives. It leaves when the leader has confirmed its settlement, or
// has taken it away. Everything else is derived from the table: the heartbeat names its jobs, and the [Load] of a capsule's queue and of a
// session's [Worker] count them. The delivery book adds what apps see (tokens and leases), and counts no slots.
//
//	take answered ──> Add ──> Assign ──> (Revoke, keeping the slot) ──> Settling ──> Settled
//
// # Guarantees
//
//   - A job counts in its loads from Assign until it leaves the table, and leaves them exactly once.
//   - A worker holds at most one isolated job, and nothing beside a job that must run alone, whichever queues and capsules they come from.
//
// # Non-guarantees
//
//   - A table belongs to the goroutine of its queue's member. Only loads, workers and [Job.Revoked] may be read from other goroutines.
package inflight
