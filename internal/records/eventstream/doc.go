// Package eventstream measures how far a queue lags behind the event stream, and how many events it has lost.
//
// JetStream copies events into the queues that subscribe to them, and pauses while a queue is full. It does not report
// how many events are waiting, or that the event stream has dropped some of them. The queue's leader therefore compares
// the queue's position with the event stream, and stores a [Report] in the coordination bucket, where every agent can
// read it.
//
// An event that was waiting has either been copied, is still waiting, or was dropped. The leader counts the first two
// groups, and derives the third.
//
// The leader also copies the events that JetStream skips after the event stream has lost its newest messages; see
// skipped.go.
//
// # Guarantees
//
//   - An event that reuses the sequence of a lost event still reaches the queue. It can arrive a few seconds late, and
//     after later events.
//   - A queue that keeps up causes no write and no consumer.
//   - Events that were seen waiting are reported when they are dropped, even if that happens while no agent runs.
//
// # Non-guarantees
//
//   - Skipped events go unnoticed if the leader changes in the second after JetStream has copied a later event, or if
//     the subscription had copied nothing yet. A skipped event is copied twice if the leader dies, and the next leader
//     takes over after the dedup window.
//   - The number of dropped events is an estimate while events keep arriving, because the counts are not taken at the
//     same moment.
//   - Events that are stored and dropped between two measurements cannot be counted. The report then only says that
//     some may be lost, and only if the queue is at least half full or lags.
//   - Nothing is reported about events that are stored and dropped while no agent leads a queue that was keeping up.
package eventstream
