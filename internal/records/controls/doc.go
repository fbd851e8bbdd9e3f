// Package controls stores the settings that operators apply to all agents at once: the pauses of queues, tenants,
// kinds and schedules, and the weights and plans that override those from configuration files and jobs.
//
// # Records
//
// Each control is one record in the coordination bucket. Without a record, the control is not set:
//
//	pause.<queue>            the queue is paused
//	pause.<queue>.<key>      the tenant is paused in that queue
//	kindpause.<queue>.<kind> the kind of job is paused in that queue
//	weight.<queue>.<key>     the tenant's weight in that queue
//	plan.<queue>.<key>       the tenant's plan in that queue
//
//	schedulepause.<queue>.<key>.<name>   the tenant's schedule is paused in that queue
//
// The key is encoded as in subjects ([names.EncodeKey]), and "_" is the tenant of jobs without a key. A record says
// who wrote it, when and why, but only for information. A pause applies whenever its record exists, whatever the
// content. The order of writes in the bucket is thus the order of the operators' commands, and nothing has to be
// merged.
//
//	admin socket ──> Store.Set, Store.Unset ──> bucket ──> every agent's mirror ──> its Store
//
// A [Store] reads the agent's mirror of the bucket, and tells a callback which queues have changed.
//
// # Guarantees
//
//   - Set and Unset return nil only after the bucket has confirmed the write, and this agent's callback has been
//     notified.
//   - Agents that have seen the same records have the same state, in whatever order the records of different controls
//     arrived.
//   - Controls survive restarts of agents and of the server.
//   - When a bucket with a size limit is nearly full, new records of tenants get [ErrNoRoom]. Existing ones can still
//     be changed and unset.
//   - A tenant's key never appears unencoded in a record's name.
//   - While the bucket cannot be read, the last known controls apply.
//
// # Non-guarantees
//
//   - Agents apply a change when their mirror receives it. That usually takes milliseconds, but can take seconds after
//     the connection or a watch has failed.
//   - Concurrent calls of [Store.PauseKind] can exceed the limit of paused kinds. Each call removes its own excess
//     record, unless it fails first or an older pause is rewritten at the same moment.
//   - When the bucket is deleted and recreated, all controls are lost.
//   - An agent that starts while the bucket is unreadable knows no controls until it can read the bucket.
//   - After an error from Set or Unset, the write may have been applied. It is safe to repeat the call.
package controls
