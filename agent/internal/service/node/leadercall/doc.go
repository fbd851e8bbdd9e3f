// Package leadercall sends requests to a queue's leader, and repeats them through a change of leader.
//
// A request whose answer was lost may have been carried out. Repeating it is safe, but the second answer does not count what the first
// request did. Callers that report a count use [TrackLostAnswers] to find that out.
//
// # Guarantees
//
//   - [Ask] returns within four seconds.
//   - [Purge] returns what it has removed, also with an error.
//
// # Non-guarantees
//
//   - A request can be carried out more than once.
package leadercall
