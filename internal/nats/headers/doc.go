// Package headers writes a job's attributes into the NATS headers that are stored with its payload, and parses them
// again.
//
//	Fairlead-Weight     the job's weight, a decimal number
//	Fairlead-Plan       the tenant's plan, from this job on
//	Fairlead-Id         the id that the publisher gave the job
//	Fairlead-Dedup      how long the id blocks another publish, if that is not the queue's dedup window
//	Fairlead-Stand-In   marks a placeholder message that only reserves a delayed job's id
//	Fairlead-Kind       what the job does
//	Fairlead-Lock       the lock that the job needs, percent-encoded
//	Fairlead-Lock-Limit how many jobs may hold that lock, if more than one
//	Fairlead-Expires    the time until which the job may be delivered
//	Fairlead-Size       the original size of a compressed payload, in bytes
//	Fairlead-Delayed    the handle that the job had while it was delayed
//	Nats-…              the server's headers, which applications neither see nor set
//	all others          the application's headers
//
// # Guarantees
//
//   - [Read] returns the headers as they were published, except that their names are in lower case.
//   - A malformed header from a plain NATS publisher counts as absent. A malformed lock name is the exception;
//     see [ParseLock].
//
// # Non-guarantees
//
//   - A payload is decompressed only on request, and the result is not cached.
package headers
