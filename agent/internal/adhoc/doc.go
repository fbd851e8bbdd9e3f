// Package adhoc describes the capsules that no file has: a pull asks for one by naming its queues, as in queues:mail,reports.
//
// The status stops listing such a capsule after it has been idle for 30 seconds.
//
// # Guarantees
//
//   - The order of the queues in a name, and repetitions, make no difference.
//   - A capsule outranks no capsule that the file has for one of its queues, and its leases are as long as theirs.
//   - There is no clock, lock or I/O.
//
// # Non-guarantees
//
//   - The concurrency of the file's capsules does not bound it.
package adhoc
