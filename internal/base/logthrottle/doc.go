// Package logthrottle rate-limits warnings that could occur for every job. It logs each message at most once in 30
// seconds, with the number of repeats that it suppressed.
//
// # Guarantees
//
//   - A message that was not logged in the last 30 seconds is logged at once.
//   - At most 256 distinct messages are remembered.
//
// # Non-guarantees
//
//   - Warnings with the same message but different details count as repeats. The details of suppressed repeats are
//     lost.
package logthrottle
