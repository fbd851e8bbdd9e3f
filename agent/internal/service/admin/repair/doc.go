// Package repair lists, summarises, retries and deletes a queue's dead letters, for operators.
//
// Every call selects dead letters with the same filter, so a retry or a purge acts on what a list or a summary with those filters shows.
// A dead letter is named by the sequence that its job had in the queue. It also has a position in the stream of dead letters, which orders
// it by the time of its death. Cursors are positions.
//
// # Guarantees
//
//   - A retry, a purge or a summary leaves out the jobs that die during the call. So a job that fails again is not retried in a loop.
//   - A retry that continues with an earlier answer's Next and Until keeps to the time limit of the first call.
//   - A dead letter that could not be retried stays, unless its error says that the outcome is unknown.
//   - A summary keeps no dead letter in memory. It needs a few numbers for each group and each of its tenants, and the text of some groups.
//
// # Non-guarantees
//
//   - No call is atomic. After an error a part may be done, and repeating the call does the rest.
//   - Only the tenant and the id have an index. The other filters read the headers of all dead letters.
package repair
