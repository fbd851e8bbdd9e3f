// Package capsule serves the pulls of apps: it asks the leaders of the capsule's queues, in the order of the list or in turns, for as
// many messages as apps want and have slots for.
//
//	pull ──credit──> Capsule ──take──> critical: dry ──take──> orders: 3 messages ──> pull
//	                    ^                 │
//	                    └── "there is work" (not what): asked again, from the top of the list
//
// # Guarantees
//
//   - A strict list asks a queue only after those before it have said that they have nothing.
//   - In turns, queues with a backlog get equally many jobs, to within the credit of one round.
//   - No more is taken than apps have asked for and the capsule's concurrency allows. That can follow the slots of its live sessions.
//   - A pull is answered as soon as there is a message for it and nothing else is about to arrive. One that does not wait is answered
//     when each queue was asked once. However slowly more messages trickle in, the first one waits a tenth of a second at most.
//   - A queue with a single active consumer is taken from in a tenure only, one message at a time. Its lease is left to others when
//     other queues have used all credit for a second.
//   - A process gets only its share of suspects, and nothing beside a job that must run alone. To make room for such a job, at most one
//     session of the capsule is kept waiting.
//   - Messages that nobody wants any more go back, and that is no attempt.
//
// # Non-guarantees
//
//   - A queue without a leader holds up those behind it in a strict list for a second and a half, in which another agent should lead. Then it counts as one that
//     has nothing, until there is one.
package capsule
