// This file converts the job counts of a queue's leader into the status that operators see.
//
// The leader counts the jobs that are in the queue. Delayed jobs stay in a separate stream until they are due, so they
// are counted separately and added to each priority level.
//
// # Guarantees
//
//   - A status has the levels of the definition that the caller passes, even if the leader uses another definition.
//     Every job is counted once.
//   - Delayed includes the jobs that wait for a retry, and Retrying is the number of those jobs.
//
// # Non-guarantees
//
//   - The two counts are not taken at the same moment. A job that becomes due between them can be missed, or counted
//     twice.

package status
