// Package bucket caches the coordination bucket in memory and writes to it. The coordination bucket is a JetStream
// key-value bucket with the few records that all agents of an account share. Other packages give the records their
// meaning: heartbeats, queue definitions, pauses, weights and the progress of schedules.
//
// # The cache and the watch
//
// A [Bucket] serves reads from its cache, and sends writes to JetStream. One watch updates the cache and notifies all
// subscribers. A write returns once the watch has delivered it. The cache then contains that write, and every earlier
// write of any agent.
//
//	Put, Swap, Delete ──> JetStream ──watch──> cache ──> Get, Subscribe
//
// Package streams creates the bucket. Its revisions start at the current time in microseconds, because they serve as
// fencing tokens. A bucket that is deleted and recreated therefore never repeats a revision.
//
// # Guarantees
//
//   - If several callers swap a record at the same revision, one succeeds. The others get [ErrConflict] and write
//     nothing.
//   - A subscriber first receives the existing records under its prefix, and then every change in order. If a record
//     changed several times while the watch was down, the subscriber receives only the last change. A record never
//     returns to an earlier revision, unless the bucket was recreated.
//   - The watch is reopened when it fails, after a reconnect, when it falls behind a confirmed write, and when a write
//     has no responders because the bucket was deleted. Subscribers then learn which records were deleted in the
//     meantime.
//   - Under the prefixes passed to [Bucket.KeepDeleted], a deleted record stays deleted even if a crash of NATS brings
//     it back.
//   - The revisions of a bucket that Fairlead created only grow, even across restarts and a recreation of the bucket.
//
// # Non-guarantees
//
//   - [Bucket.Get] lags a moment behind the writes of other agents. Use [Bucket.Swap] to make decisions.
//   - A record that is deleted while NATS is full gets its marker and tombstone only once there is room, and only if this
//     Bucket still runs. Until then, it can stay in the caches of agents that do not subscribe to it.
//   - A write that got no reply returns [wire.ErrOutcomeUnknown], and may have taken effect. This package does not
//     retry it.
package bucket
