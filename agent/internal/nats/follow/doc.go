// Package follow keeps an index in memory complete for a stream, during one term of a queue's leader.
//
// An index belongs to the leader's loop, and reading the stream must not block that loop. So a [Follower] reads on goroutines of its
// own, and changes the index in short steps that it posts through a [Term]. Notices of new messages extend the index without a read.
//
// # Guarantees
//
//   - After [Follower.Sync], the index has every message that the stream held when the call began.
//   - An index is emptied if its stream was created again, or has given a sequence to another message.
//   - Nothing is read or indexed until somebody asks, and an index that nobody uses is dropped after an hour.
//
// # Non-guarantees
//
//   - An index can have rows of messages that were removed since. Read the message before relying on it.
package follow
