// Package stepstore keeps the steps of a queue's jobs in the stream FL_STEPS_<queue>.
//
// # Format
//
// The stream has five kinds of message. Their subjects begin with the queue's prefix:
//
//	step.<tenant>.<job>.<hash>   one step: the body is its value, and the header Fairlead-Step its percent-encoded name
//	heir.<tenant>.<job>.<seq>    an empty record: the job with this sequence continues these steps
//	hold.<tenant>.<job>.<seq>    an empty record: the dead letter of the job with this sequence is being retried
//	dropped.<tenant>.<seq>       an empty note: a ring has deleted the steps of the failed job with this sequence
//	ballast.<n>                  zeros: a piece of the reserve, which keeps space for steps in a full NATS
//
// <job> is the sequence and the stored time, in nanoseconds, of the job that owns the steps: both in base 36, joined by
// a dash. An id would not do, because publishers reuse ids, and a server that has lost writes reuses sequences. <hash>
// is the first 128 bits of the name's SHA-256, in hex.
//
// A step with a cost has the header Fairlead-Cost. A wait for a signal is two steps with marked names: its deadline, in
// the header Fairlead-Until, and its outcome, which is the signal's value or null for a timeout.
//
// Any agent writes a step, on the condition that its subject is unused. So the first value wins without the queue's
// leader, and a worker that has lost its job cannot overwrite anything.
//
// # Retried dead letters
//
// A retried dead letter is a new job, an heir. Its header Fairlead-Steps names the job whose steps it continues. The
// retry records the heir before it deletes the dead letter. The heir's agent repeats that record, in case the retry was
// interrupted.
//
// A ring, a purge or an expiry can remove the dead letter during its retry. So the retry first stores a hold, and then
// checks that the dead letter still exists. A sweep first finds the dead letter gone, and then looks for a hold. Either
// the retry stops, or the sweep keeps the steps. A hold ends with the record of the heir, or after a minute.
//
// # Deleting
//
// The agent that acks a job deletes its steps. [Store.Sweep] finds all others: those of jobs that ended in another way,
// of dead letters that are gone, and those that arrived late. It follows a job's way, and checks the queue, then the
// dead letters, and then the heirs. A job enters each of these before it leaves the previous one, so the sweep cannot
// miss a job that moves.
//
// If the dead letters are a ring, a sweep also deletes their steps if those crowd the stream. It first drops the letters
// that are old enough. A younger letter, or a failed job that waits to become one, stays and gets a note. A retry
// refuses a letter with a note. The sweep stores the note before it looks for a hold, and the retry looks for a note after
// it has stored its hold, so one sees the other.
//
// # Guarantees
//
//   - A step is never overwritten.
//   - A read returns all steps that were stored before it, or fails.
//   - A sweep deletes no step of an unfinished job or, except in a ring, of a dead letter. A damaged message does not stop it.
//   - A sweep deletes no outcome of a wait within [OutcomeGrace] of its job's end.
//
// # Non-guarantees
//
//   - After a crash, NATS can bring back the steps of a job whose deletion emptied one of its files. No other job can
//     read them, and the next sweep deletes them again.
//   - If the stream has no room for a note, the note follows the deletion. A retry in between runs the steps again.
//   - Two deliveries of one job that run at the same time can together exceed the job's limits.
package stepstore
