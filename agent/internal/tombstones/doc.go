// Package tombstones remembers deletions that NATS can forget. It is pure: the caller stores its records in the coordination bucket.
//
// A stream that keeps one message for each subject removes the previous message without recording that on disk. After a crash, the server
// rebuilds its index from the files, and finds those messages again. It drops them while their subject has a newer message. If that one
// was deleted, an earlier version returns: it is revived.
//
// Such a stream cannot do without its limit, because released agents rely on it. So each deletion leaves a tombstone, which says that
// all messages of a name up to a [Mark] are deleted. A reader ignores the messages that a tombstone covers, and deletes them again.
//
// A tombstone holds a hash of the name, so that an erased tenant's key is not kept. The tombstones of one table are spread over a fixed
// number of records. A full record drops its oldest tombstone.
//
// # Guarantees
//
//   - A tombstone covers no message that was stored after it, even if the stream has lost its end and reuses sequences.
//   - A table takes at most 4,096 records of 192 bytes.
//
// # Non-guarantees
//
//   - A table remembers about the last 30,000 deletions, and can begin to forget some from about 10,000 on. A message whose tombstone is
//     forgotten can be revived if the server has not compacted its file since.
//   - Agents before 0.6.0 leave no tombstones, and do not read them.
package tombstones
