// Package store checks and repairs the files in which nats-server keeps a stream. It connects to nothing.
//
// The server cannot get rid of a damaged message through its API. Deleting one stops all writes to the stream, and one flipped bit makes
// a whole compressed block unreadable. If it rebuilds a block by itself, it drops everything behind the first damaged record.
//
// A stream's folder has numbered blocks. A block is a series of records, each with a checksum, and may be compressed as a whole. [Find]
// lists the streams, [Stream.Check] reads a block as the server does, and [Stream.Repair] rewrites it with the records that are intact.
// [Stream.CheckFiles] finds what no block shows by itself: an empty or missing block, and settings that differ from their checksum. For
// that it reads the index, in which the server lists its blocks from time to time.
//
// # Guarantees
//
//   - A record is kept exactly if its checksum is right, and it is kept byte for byte.
//   - Only a damaged block is rewritten, and a copy of it is on disk before that. An interrupted repair can be repeated.
//   - Encrypted streams, streams with replicas and blocks of an unknown format are never changed.
//   - The repair of a lost last block keeps the last sequence that the index knows, so the server does not use it again.
//   - [Reserve] refuses the store of a running embedded server. On Linux it also refuses a store in which any block is open for writing.
//
// # Non-guarantees
//
//   - A standalone server takes no lock, and closes its files after a few minutes without writes. [Reserve] does not notice such a server,
//     nor one that uses a network file system. The server must be stopped for a repair.
//   - After a crash, a missing block cannot be told from one that the server has removed, unless it is the last. It is [Doubtful] if the
//     index lists it, and goes unnoticed otherwise.
//   - A crash looks like a clean stop if the server wrote no record to any stream after its indexes. A block that a purge by subject or a
//     delete removed in that time then counts as [Missing]. Repairing it loses nothing.
//   - In a compressed block, one flipped bit can cost the records of up to one MiB.
//   - The format is that of nats-server 2.14 and 2.15.
package store
