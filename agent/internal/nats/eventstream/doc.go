// Package eventstream measures how far a queue is behind the event stream, and which events it has lost.
//
// JetStream copies events into the queues that subscribe, and waits while a queue is full. It does not say how many events wait, or that
// the event stream has dropped some of them. So the queue's leader compares its position with the event stream, and keeps a [Report] in
// the coordination bucket, where every agent can read it.
//
// An event that has waited was either copied, is still waiting, or was dropped. The leader counts the first two, which gives the third.
//
// The leader also copies the events that JetStream skips after the event stream has lost its end; see skipped.go.
//
// # Guarantees
//
//   - An event that gets the sequence of a lost one still reaches the queue. It can come a few seconds late, and after later events.
//   - A queue that keeps up causes no write and no consumer.
//   - Events that were seen waiting are reported when they are dropped, also if that happens while no agent runs.
//
// # Non-guarantees
//
//   - Skipped events go unnoticed if the leader changes in the second after JetStream has copied a later event, or if the subscription
//     had copied nothing yet. A skipped event is copied twice if the leader dies, and the next one comes after the dedup window.
//   - The number of dropped events is an estimate while events keep arriving, because the counts are not taken at one moment.
//   - Events that are stored and dropped between two measurements cannot be counted. The report then only says that some may be lost.
//   - Nothing is reported about events that are stored and dropped while no agent leads a queue that was keeping up.
package eventstream
