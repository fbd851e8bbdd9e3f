// Package repair lists, summarises, retries and deletes a queue's dead letters, for operators. It also publishes copies of
// done jobs.
//
// All calls select dead letters with the same filter, so a retry or a purge acts on exactly the dead letters that a
// list shows. A dead letter is identified by the sequence that its job had in the queue. It also has a position in the
// dead letter stream, which is ordered by the time of failure. Cursors hold positions.
//
// # Guarantees
//
//   - A retry, a purge or a summary ignores dead letters that are added during the call, so a job that fails again is
//     not retried in a loop.
//   - A retry that continues from the Next and Until of an earlier response keeps the time filter of the first call.
//   - A dead letter that could not be retried is kept, unless its error says that the outcome is unknown.
//   - A rerun publishes one copy or none. Repeating it publishes another, unless it has the same token.
//   - The plan of a rerun has one job of each piece of work, the oldest first.
//   - A summary keeps no dead letter in memory. It needs a few numbers for each group and each of its tenants, and the
//     text of some groups.
//
// # Non-guarantees
//
//   - No call is atomic. After an error, part of the work may be done, and repeating the call does the rest.
//   - Only the tenant and the id have an index. The other filters read the headers of all dead letters, and a search
//     also reads the payloads of those that match.
package repair
