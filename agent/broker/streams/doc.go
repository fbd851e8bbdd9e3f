// Package streams makes the streams of a queue, brings them to what its definition says, and finds out whether this agent may work
// with them.
//
//	FL_Q_<queue>       its messages; other streams can feed it, by JetStream's own sources
//	FL_J_<queue>       its journal
//	FL_DELAY_<queue>   messages for later, with JetStream's schedules
//	FL_DEAD_<queue>    dead letters
//	FL_SCHEDULES_<queue>  schedules that were set through the API
//	FL_EVENTS          events, which JetStream copies into the queues that subscribe
//	KV_<bucket>        the coordination bucket, which all queues share
//
// Each of them is described by one function that sets what Fairlead decides of a stream's configuration: of a new one, and of one
// that is there.
//
// # Guarantees
//
//   - What Fairlead does not decide, such as an operator's placement, stays as it is.
//   - Settings that drop accepted data (max_age, discard: old, a retention other than limits) are taken back, or reported: see [Streams.Audit].
//   - The audit finds a stream without replicas that its server can no longer write: see [Streams.DiskFailure].
//   - The audit finds a replica that is down or behind, without a request of its own: see [Replicas].
//   - In an account with max_bytes_required, a stream without a configured size gets a share of the account's bytes, once.
//   - Sequences never start again, also not when a stream is deleted and made anew.
//   - A missing stream is not created while the queue's journal knows of unfinished jobs, unless [Streams.Recreate] names the queue.
//   - Creating a stream keeps the messages that its server has on disk and failed to load: see [wire.Wire.FindOrMake].
//   - No change of a definition drops messages that were accepted.
//   - A new subscription starts with the next event. A changed one continues with the first event that it has not copied.
//   - [Streams.Check] makes, changes and stores nothing.
//   - A [Survey] reads many streams at once. Sizes, errors and their order are those of setting up one queue after the other.
//   - Any number of agents can do this at once with the same definition.
//
// # Non-guarantees
//
//   - An identity that may not read the journal, or purge the stream, creates it without those two precautions.
//   - A stream that was purged and then deleted with the nats command can need [Streams.Recreate], although it held no jobs.
//   - Nobody looks at the replicas of the event stream.
//   - A source whose level or key is changed can bring what it takes in that instant twice.
package streams
