// Package streams creates a queue's JetStream streams, updates them to match the queue's definition, and checks whether
// this agent may use them.
//
//	FL_Q_<queue>          the queue's jobs; JetStream sources can copy messages from other streams into it
//	FL_J_<queue>          the queue's journal
//	FL_DELAY_<queue>      delayed jobs, stored as JetStream message schedules
//	FL_DEAD_<queue>       dead letters
//	FL_HISTORY_<queue>    the record of ended jobs
//	FL_SCHEDULES_<queue>  schedules that were set through the API
//	FL_EVENTS             events, which JetStream copies into the queues that subscribe
//	KV_<bucket>           the coordination bucket, which all queues share
//
// [rights.Kind] lists the streams of a queue, and says when a queue needs each. Every stream has one function here that
// returns its plan, which holds the settings that Fairlead controls. The same plan creates a stream and updates it.
//
// # Guarantees
//
//   - Settings that Fairlead does not control, such as an operator's placement, are kept.
//   - Settings that drop accepted data (max_age, discard: old, a retention other than limits) are reverted or reported.
//     See [Streams.Audit].
//   - The audit detects an unreplicated stream that its server can no longer write. See [Streams.DiskFailure].
//   - A queue that does not set its number of replicas keeps the number that it has. A new one gets three in a cluster.
//   - The audit detects a replica that is down or behind, without an additional request. See [Replicas].
//   - In an account with max_bytes_required, a stream without a configured size gets a share of the account's bytes.
//     That size is chosen only once.
//   - A stream keeps its old size while NATS cannot reserve the new one. A size below a stream's contents is postponed or
//     reported, and a size that leaves the configuration is removed or reported. See [Streams.SizeWarnings].
//   - A stream whose update NATS refuses serves with its old settings, unless the update subscribes it to events.
//   - A size that a cluster has refused is taken back, and offered again only with [Streams.OfferRefusedSizes].
//   - Sequence numbers never restart, even if a stream is deleted and created again.
//   - A missing job stream is not created while the queue's journal records unfinished jobs, unless [Streams.Recreate]
//     names the queue, [Mode.RecreateAll] is set, or the queue is stored in memory.
//   - Creating a stream keeps any messages that its server has on disk but failed to load. See [wire.Wire.FindOrMake].
//   - No change of a definition drops accepted jobs.
//   - Only the answer of a stream's leader changes a stream, or shows that a journal has no unfinished jobs. A replica
//     may have lost its disk.
//   - A new event subscription starts with the next event. A changed subscription continues with the first event that
//     it has not copied.
//   - [Streams.Check] creates, changes and stores nothing.
//   - A [Survey] reads many streams concurrently. The resulting sizes, errors and order of errors are the same as if the
//     queues were set up one at a time.
//   - Any number of agents can set up the same definition concurrently.
//
// # Non-guarantees
//
//   - An identity that may not read the journal creates a stream without checking for unfinished jobs. An identity that
//     may not purge the stream creates it without protecting messages that the server failed to load.
//   - A stream that was purged and then deleted with the nats command can need [Streams.Recreate], although it held no
//     jobs.
//   - An identity that may not read the advisories of the JetStream API can miss that one replica has refused a size.
//   - The replicas of the event stream are not monitored.
//   - When a source's priority level or tenant key changes, messages that it copies at that moment can be copied twice.
package streams
