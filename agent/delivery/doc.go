// Package delivery keeps the book of what apps have in their hands: every message that was handed to an app and is not
// settled yet.
//
// # Concepts
//
// A delivery is one hand-over of one message to one app. A token names it: the agent's run, a number in this book, and what the queue's
// leader knows the delivery by, which is the take, the message's sequence and the queue. So any agent of the queue can settle it. A
// delivery has a lease, the time the app has to settle or extend it, and may belong to a session, which lives as long as a connection of
// the app. The queue's leader decides what becomes of a message that leaves an app's hands: the book passes on what the app has said.
//
//	        ack
//	live --------> finishing ------------------------> settled
//	 |
//	 | nack, reject, snooze; any settlement after the time limit
//	 +-------------> returning ------------------------> settled
//	 |
//	 | lease over, session ended, answer not written, drained, gone to somebody else
//	 +-------------> expired (and given back)
//	 |
//	 | the tenure of a queue with a single active consumer is over
//	 +-------------> lease lost (and left to the next holder)
//
// Sessions with the same name belong to one process. When a delivery is lost, the book tells the leader whether that process crashed or
// had announced its stop, and whether it had other jobs.
//
// A settlement whose token another book has made goes to the leader. An extend adopts the delivery: this book looks after it from then on.
//
// The words of the socket API (settlements and their statuses) are those of package api. The book remembers settled and expired tokens,
// two bits each, so that it can answer a second ack without asking.
//
// # Guarantees
//
//   - Of any number of acks of one token, also at the same time, at most one is answered ok, and only after the leader has confirmed it.
//   - A slot is released exactly once per message handed over, after the outcome is known.
//   - A lease ends at its deadline, not sooner. A settlement that is being carried out is completed, whatever becomes of the lease, the
//     session and the agent's drain.
//   - A delivery that is cancelled or reaches its time limit stays live, and keeps its slot, until its app settles it, its session ends or
//     its current lease does. Its app is told once, and cannot extend it.
//   - Messages that are given back for one cause (one session, one instant of expiry, one settle call) go back in
//     ascending order of their sequences, one call after the other.
//   - A settled token is known for at least ten minutes. At 30,000 deliveries a second that takes less than 10 MiB. After that the leader
//     answers. Only what never was a token is unknown.
//   - The book does not settle what was handed out in a tenure that is over: its app is told, by a session event at once and by the
//     status lease_lost when it asks. Nothing is handed out in a tenure that is not trusted at that moment.
//   - No lock is held while Leaders, an Owner or an Observer are called.
//
// # Non-guarantees
//
//   - Delivery is at least once: an app that was too slow may still work on a message whose lease has ended.
//   - While a queue has no leader, settlements wait. Who cannot wait is answered unavailable, and can ask again.
package delivery
