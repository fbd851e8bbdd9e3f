// Package wal writes and recovers a queue's journal, the write-ahead log of its leader.
//
// A [Log] is a state machine without I/O, goroutines or a clock. Its owner adds operations, carries out the effects
// that [Log.Next] returns, and reports each outcome to [Log.Step]. A [Recovery] turns stored records back into a state.
//
//	idle ──Flush──> gated ──> appending ──stored──> idle
//	                           │   ^
//	        refused or silent  │   │ not there: send it again
//	                           v   │
//	                         resolving ──mine──> idle
//	                           │   └─────another leader's──> closed
//	                           └─ the journal is empty or gone: write the whole state again
//
// # Guarantees
//
//   - Only one record is in flight at a time, and it names its predecessor. With several in flight, JetStream could
//     refuse a deposed leader's first record and store its second.
//   - A write without an answer counts as neither stored nor failed until the journal has been read.
//   - Operations are stored in the order in which they were added.
//   - A record fits the server's max_payload, even when it is read back in base64.
//   - A snapshot holds exactly the operations up to the record of its first part. Each record encodes one part.
//   - A journal that is purged, deleted or at its limit is repaired from the leader's memory.
//   - The log empties a journal only after the finished jobs are deleted.
//
// # Non-guarantees
//
//   - While the server's store is full, operations take effect before they are stored: see [Spill]. They are lost
//     if the leader is killed then, or if the next leader does not get its [Unwritten].
//   - If the leader dies before a purged or deleted journal is repaired, its successor repeats jobs that are finished
//     but still in the stream.
package wal
