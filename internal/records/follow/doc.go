// Package follow keeps an in-memory index of a stream up to date, during one term of a queue's leader.
//
// The index belongs to the leader's event loop, and reading the stream must not block that loop. A [Follower] therefore
// reads on its own goroutines, and updates the index in short steps that it posts to the loop through a [Term].
// Notifications of new messages extend the index without a read.
//
// # Guarantees
//
//   - After [Follower.Sync], the index has every message that the stream held when the call began.
//   - The index is emptied if its stream was recreated, or has reused a sequence for another message.
//   - Nothing is read or indexed before the first query, and an unused index is dropped after an hour.
//
// # Non-guarantees
//
//   - The index can have rows for messages that have since been removed. Read the message before relying on its row.
package follow
