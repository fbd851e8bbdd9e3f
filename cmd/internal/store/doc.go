// Package store checks and repairs the files in which nats-server keeps a stream. It connects to nothing.
//
// The server cannot get rid of a damaged message through its API. Deleting one stops all writes to the stream, and one flipped bit makes
// a whole compressed block unreadable. If it rebuilds a block by itself, it drops everything behind the first damaged record.
//
// A stream's folder has numbered blocks. A block is a series of records, each with a checksum, and may be compressed as a whole. [Find]
// lists the streams, [Stream.Check] reads a block as the server does, and [Stream.Repair] rewrites it with the records that are intact.
//
// # Guarantees
//
//   - A record is kept exactly if its checksum is right, and it is kept byte for byte.
//   - Only a damaged block is rewritten, and a copy of it is on disk before that. An interrupted repair can be repeated.
//   - Encrypted streams and streams with replicas are never changed.
//
// # Non-guarantees
//
//   - Nothing tells whether a server has the files open. It must be stopped for a repair.
//   - In a compressed block, one flipped bit can cost the records of up to one MiB.
//   - The format is that of nats-server 2.14 and 2.15.
package store
