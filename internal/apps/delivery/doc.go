// Package delivery tracks every job that this agent has delivered to an app and that is not settled yet. [Book] is the
// registry of these deliveries.
//
// # Concepts
//
// A delivery is one hand-over of one job to one app. It is identified by a token, which contains the agent's
// incarnation id, a number in this registry, and the values by which the queue's leader knows the delivery: the number
// of the take (the request that fetched the job), the job's sequence and the queue. Any agent of the queue can
// therefore settle it.
//
// A delivery has a lease, which is the time that the app has to settle or extend it. It may also belong to a session,
// which lasts as long as one of the app's connections. The registry only forwards the app's settlement. The queue's
// leader decides what happens to the job.
//
//	        ack
//	live --------> finishing ------------------------> settled
//	 |
//	 | nack, reject, snooze; any settlement after the time limit
//	 +-------------> returning ------------------------> settled
//	 |
//	 | lease expired, session ended, response not written, drained, job reassigned
//	 +-------------> expired (the job returns to its queue)
//	 |
//	 | the consumer lease of a queue with a single active consumer is lost
//	 +-------------> lease lost (the job is left to the next holder)
//
// Sessions with the same process name belong to one worker process. When a delivery is lost, the registry tells the
// leader whether that process crashed or had announced its stop, and whether it was running other jobs.
//
// A settlement with a token from another registry is forwarded to the leader. Extending such a delivery adopts it: this
// registry tracks it from then on. The token names its lease, its capsule and its worker process, so it goes on as an
// ordinary delivery. After a clean stop, [Book.Inherit] adopts the previous agent's jobs before their workers are back.
//
// Package api defines the settlements and their statuses. The registry remembers the outcome of each ended delivery in
// two bits, so it can answer a repeated ack without asking the leader.
//
// # Guarantees
//
//   - However many acks a token gets, even concurrently, at most one gets the status ok, and only after the leader has
//     confirmed it.
//   - Each job's slot is released exactly once, after the outcome is known.
//   - A lease never ends before its deadline. A settlement in progress is completed, even if the lease expires, the
//     session ends or the agent drains.
//   - A delivery that is cancelled or reaches its time limit stays live and keeps its slot, until its app settles it,
//     its session ends or its current lease expires. The app is notified once, and cannot extend the lease.
//   - Jobs that are returned for the same cause (one session, one expiry check or one settle call) are returned one
//     after another, in ascending order of sequence.
//   - A settled token is remembered for at least ten minutes. At 30,000 deliveries a second, that takes less than 10
//     MiB. After that, the leader answers. Only a string that never was a token, or the token of a queue that this
//     agent does not have, gets the status unknown.
//   - The registry does not settle a job that was delivered under a consumer lease that has since been lost. The app
//     gets a session event at once, and the status lease_lost if it tries to settle. No job is delivered unless its
//     consumer lease is valid at that moment.
//   - No lock is held while Leaders, an Owner or an Observer is called.
//
// # Non-guarantees
//
//   - Delivery is at least once: a slow app may still be working on a job whose lease has expired.
//   - While a queue has no leader, settlements wait. A caller that stops waiting gets the status unavailable, and can
//     retry. A repeat sends nothing more to the leader.
package delivery
