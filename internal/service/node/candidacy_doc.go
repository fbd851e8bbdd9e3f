// This file lets an agent's capsules compete for the leases of queues that have a single active consumer.
// Package leases decides who holds a lease, and this package passes each decision on to the capsule. A lease epoch
// ([broker.Tenure]) is one uninterrupted period in which a capsule holds the lease.
//
// # Guarantees
//
//   - When a lease epoch ends, the capsule stops taking jobs before the epoch's deliveries are revoked, so it receives
//     no job in between.
//   - A candidate that is created after its capsule asked for the lease also asks for it.
//
// # Non-guarantees
//
//   - A lease that cannot be released stays in the bucket, and other candidates wait until it expires.

package node
