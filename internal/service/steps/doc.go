// Package steps carries out the API calls by which a running job stores its steps and asks whether to give way. It also
// deletes the steps that are no longer needed. Package stepstore describes how they are stored.
//
// # Guarantees
//
//   - Storing and reading the steps of a job that this agent has delivered needs no leader, unless their stream is full
//     or a step has a cost.
//   - Either a signal or its timeout wins, because both write the same record. No wake-up is lost; see signals.go.
//   - A job that uses no steps causes no request to NATS, apart from the occasional check of the reserve.
//   - A step is refused for a full stream only after a sweep has found no steps of ended jobs.
//   - A queue whose jobs fill NATS still drains, because a reserve keeps space for one job's steps.
//   - A damaged step fails only its own job's attempts, and the status says so.
//   - Steps are deleted within [Retention] after their job or dead letter is gone, as long as the queue has a leader and
//     a sweep takes less than half of that time.
//
// # Non-guarantees
//
//   - Like an extend, a step is accepted until this agent learns that the delivery is over. If the delivery ended
//     elsewhere, that can take a heartbeat. The sweep deletes such a step if its job has ended.
//   - The reserve can run out if several agents use it at once for large steps, if jobs die after using it, or
//     if other writers take the space that it frees. Steps then wait until something else frees space.
//   - Nothing is swept after a queue's steps are turned off. Only erasing a tenant still covers the stream.
package steps
