// Package capsule serves the pull requests of apps. A capsule is a named list of queues. It fetches jobs from the
// leaders of these queues, in strict order or round-robin, up to the number that apps have requested and have slots
// for.
//
// A take is one request for jobs to a queue's leader. Credit is the number of jobs that the open pulls can still
// accept.
//
//	pull ──credit──> Capsule ──take──> critical: empty ──take──> orders: 3 jobs ──> pull
//	                    ^                 │
//	                    └── wake-up ("there is work"): start again from the top of the list
//
// # Guarantees
//
//   - In strict order, a queue is polled only after all earlier queues have reported that they are empty.
//   - In round-robin mode, queues with a backlog get equally many jobs, to within the credit of one round.
//   - The capsule never takes more jobs than apps have requested and its concurrency allows. The concurrency can follow
//     the slots that live sessions declare. An ordinary ack frees its slot as soon as it is on its way to the leader.
//   - A pull returns as soon as it has a job and no further job is about to arrive. A pull that does not wait returns
//     once each queue has been polled. However slowly further jobs arrive, the first job is held back for at most a
//     tenth of a second.
//   - A session's numbered pulls get their jobs in the order of the numbers. Without a backlog, at most one stays open.
//   - A queue with a single active consumer is polled only while the capsule holds its consumer lease, and for one job
//     at a time. The capsule gives up the lease if other queues have used all credit for a second.
//   - The worker that has finished such a queue's last job gets the next one, if it has room and pulls within a quarter of a
//     second. A job's fence is higher than the previous one's if its worker is another, or if that job was lost.
//   - After two failed attempts in a row, the capsule offers such a queue's lease to others before it takes the next job.
//   - A worker process gets only its share of jobs that are suspected of causing crashes, and no other job while it
//     runs one that must run alone. To free a worker for such a job, at most one session of the capsule is kept
//     waiting.
//   - A capsule whose attempts all fail takes about one job a second from a queue, as long as another capsule succeeds
//     there and the failures are not explained by one tenant or kind. Its first ack ends that.
//   - Jobs that no pull wants any more return to their queues, and no attempt is counted.
//
// # Non-guarantees
//
//   - In strict order, a queue without a leader blocks the later queues for a second and a half, in which another agent
//     should take over. After that, it is treated as empty until it has a leader.
package capsule
