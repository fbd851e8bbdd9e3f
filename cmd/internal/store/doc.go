// Package store checks and repairs the files in which nats-server stores a stream. It works only on files, and does not
// connect to NATS.
//
// The server's API cannot remove a damaged message. Trying to delete one stops all writes to the stream, and one
// flipped bit makes a whole compressed block unreadable. If the server rebuilds a block by itself, it drops everything
// after the first damaged record.
//
// A stream's folder contains numbered block files. A block is a series of records, each with a checksum, and may be
// compressed as a whole. [Find] lists the streams, [Stream.Check] reads a block as the server does, and [Stream.Repair]
// rewrites a block with only its intact records. [Stream.CheckFiles] finds the other kinds of damage: empty or missing
// blocks, and settings that do not match their checksum. It uses the index file, in which the server periodically lists
// its blocks.
//
// # Guarantees
//
//   - A record is kept if and only if its checksum is correct, and it is kept byte for byte.
//   - Only damaged blocks are rewritten, and only after a copy is on disk. An interrupted repair can be repeated.
//   - Encrypted streams, replicated streams and blocks of an unknown format are never changed.
//   - The repair of a lost last block preserves the last sequence in the index, so the server does not reuse it.
//   - [Reserve] refuses the store of a running embedded server. On Linux, it also refuses a store in which any block is
//     open for writing.
//
// # Non-guarantees
//
//   - A standalone server takes no lock, and closes its files after a few minutes without writes. [Reserve] does not
//     detect such a server, or one that uses a network file system. The server must be stopped for a repair.
//   - After a crash, a lost block looks like a block that the server removed, unless it is the last one. It is reported
//     as [Doubtful] if the index lists it, and otherwise goes unnoticed.
//   - A crash looks like a clean stop if the server wrote no record to any stream after it last wrote its indexes. A
//     block that a purge by subject or a delete removed in that time is then reported as [Missing]. Repairing it loses
//     nothing.
//   - In a compressed block, one flipped bit can destroy up to one MiB of records.
//   - Only the file format of nats-server 2.14 and 2.15 is supported.
package store
