// Package deadletters stores the jobs that a queue has given up on. Each dead letter holds the job as it was stored,
// together with why and when it failed and after how many attempts.
//
//	queue ──given up──> FL_DEAD_<queue> ──retried──> queue
//	                                    ──dropped, purged, too old──> gone
//
// A dead letter is identified by the sequence that its job had in the queue. Its position is its own sequence in the
// dead-letter stream.
//
// # Guarantees
//
//   - A job has only one dead letter, however often it is stored. [Letters.Store] can therefore be retried when its
//     outcome is unknown.
//   - A retry removes a dead letter only after its copy is stored in the queue. Two concurrent retries of one dead
//     letter store one copy.
//   - A ring drops no failed job within dead_letters.min_age of its last failure.
//   - The tenant's key, the headers and the payload stay as they were published.
//
// # Non-guarantees
//
//   - If a retry is interrupted, and repeated after the queue's dedup window, it stores a second copy.
//   - If a job leaves no room for an id header under the server's max_payload, two agents can both store it at the same
//     moment.
package deadletters
