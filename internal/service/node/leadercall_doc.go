// This file sends requests to a queue's leader, and retries them during a failover.
//
// A request whose answer was lost may have been executed. Retrying it is safe, but the second answer does not count the
// jobs that the first request changed. Callers that report a count use [TrackLostAnswers] to detect this.
//
// # Guarantees
//
//   - [Ask] returns within four seconds.
//   - [Purge] returns the number of removed jobs even after an error.
//
// # Non-guarantees
//
//   - A request can be executed more than once.

package node
