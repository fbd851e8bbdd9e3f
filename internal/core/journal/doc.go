// Package journal defines the log in which a queue's leader records what has happened to each message. It has the
// records that the leader appends, and the [State] that results from applying them.
//
// # Records
//
// A queue's leader decides which agent works on which job. Each decision is an [Op] in a [Record], and takes effect
// when JetStream has confirmed the record. An agent that reads the journal knows as much as the leader that wrote it,
// and can take over.
//
//	lead    an agent leads from this record on, in a new term
//	out     a job was handed out to an agent, in answer to one of its requests; the job may take a lock
//	done    a job is finished, and why: acked, dead, evicted, expired, purged, cancelled, replaced
//	back    a job waits again: until when, after how many attempts, and whether it has failed permanently
//	fence   the fencing token of the queue's single active consumer
//	clean   finished messages are about to be removed from the stream
//	cut     the server has lost the end of the stream, and reuses those sequences
//	plan    a message named the plan that its tenant has from then on
//	newest  a message is the newest version of its id, and replaces the waiting ones
//	stale   a message has a newer version, so it is not retried
//	delayed a delayed job holds its id, may enter the queue, has entered it, has ended, or was removed
//	begin   all earlier messages of a level were handed out, so the next leader need not read them
//	use     the account of a tenant or the queue: its use of rate and budget, its snooze and its crashes
//	revoke  a delivery that is about to be cancelled keeps its slot
//	release the slot of a revoked delivery is free
//	reserve a publisher is about to store a job under an id, so other publishers of that id wait
//	charge  a step's declared cost is charged, awaited or corrected
//	source  the newest message that JetStream has copied from a source stream
//	scanned the positions of the sources reflect all messages up to this one
//
// The back of a job that pauses between its steps also has the reason ([Pause]), what the attempt has paid ([Payment])
// and the job's progress. The use of a budget with a cost_burst also has the window that bounds its refunds. A pause for
// storage also has the [Room] that the job needs.
//
// Records are JSON, so that people can read them:
//
//	{"v":1,"term":…,"by":"k3xw","n":7,"ops":[{"acked":[17,18]},{"out":[19],"lines":["p0.acme"],"to":"k3xw","take":12}]}
//
// In a queue with a history, acks without an output also have "bare":true.
//
// Each record also names the [Stream] that it describes, and the [Features] that its leader uses. It can carry
// the hint [Sharing]. Fields named Line hold a message's subject without the queue's prefix. An incarnation is one run of
// an agent's process, and fields named Boot hold its id.
//
// # Snapshots
//
// A snapshot is an encoded State. It is written in parts, each in a separate record, and includes the effects of all
// records up to and including the one with its first part. A leader recovers from the last complete snapshot, and from
// all records after that snapshot's first part.
//
// # Guarantees
//
//   - [State.Apply] is the same in a running leader and in recovery: the same operations give the same state.
//   - [Decode] is the inverse of [Record.Encode], and [DecodeState] is the inverse of [State.Encode].
//   - Memory use is proportional to the messages that are unfinished or still stored, not to all that were ever
//     finished.
//
// # Non-guarantees
//
//   - The package does no I/O, reads no clock, and does not know NATS. A State is not safe for concurrent use.
package journal
