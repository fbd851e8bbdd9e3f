// Package steps carries out the API calls by which a running job stores its steps and asks whether to give way. It also
// deletes the steps that are no longer needed. Package stepstore describes how they are stored.
//
// # Guarantees
//
//   - Storing and reading the steps of a job that this agent has delivered needs no leader.
//   - A job that uses no steps causes no request to NATS.
//   - Steps are deleted within [Retention] after their job or dead letter is gone, as long as the queue has a leader and
//     a sweep takes less than half of that time.
//
// # Non-guarantees
//
//   - Like an extend, a step is accepted until this agent learns that the delivery is over. If the delivery ended
//     elsewhere, that can take a heartbeat. The sweep deletes such a step if its job has ended.
//   - Nothing is swept after a queue's steps are turned off. Only erasing a tenant still covers the stream.
package steps
