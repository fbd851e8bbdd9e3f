// Package tombstones remembers deletions that a crash of NATS can undo. It does no I/O: the caller stores its records
// in the coordination bucket.
//
// A stream that keeps one message for each subject removes the previous message without recording that on disk. After a
// crash, the server rebuilds its index from the files, and finds those messages again. It drops them if their subject
// has a newer message. But if the newer message was deleted, an earlier version reappears.
//
// The stream's limit cannot be removed, because released agents rely on it. So each deletion leaves a tombstone, which
// says that all messages of a name up to a [Mark] are deleted. A reader ignores the messages that a tombstone covers,
// and deletes them again.
//
// A tombstone holds a hash of the name, so that an erased tenant's key is not kept. The tombstones of one table are
// spread over a fixed number of records. A full record drops its oldest tombstone.
//
// # Guarantees
//
//   - A tombstone covers no message that was stored after it, even if the stream has lost its last messages and reuses
//     their sequences.
//   - A table takes at most 4,096 records of 192 bytes.
//
// # Non-guarantees
//
//   - A table remembers about the last 30,000 deletions, and can begin to forget some from about 10,000 on. A message
//     whose tombstone is forgotten can reappear if the server has not compacted its file since.
//   - A deletion that a version before 0.6.0 has stored has no tombstone.
package tombstones
