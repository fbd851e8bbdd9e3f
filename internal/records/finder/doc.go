// Package finder looks up jobs from any agent, by querying the tracker that runs at the queue's leader. It combines the
// tracker's bounded results into the pages of the API, and lets callers wait for a job to end.
//
// # Guarantees
//
//   - Every agent gives the same answer, because the answer comes from the leader.
//   - A waiting caller causes no traffic. Its query is repeated only when one of its jobs ends or expires, the leader
//     changes, the connection to NATS is restored, or the wait times out.
//   - A wait survives a change of leader.
//
// # Non-guarantees
//
//   - If NATS loses a notification between its own servers, the caller learns that the job has ended only when its wait
//     times out.
package finder
