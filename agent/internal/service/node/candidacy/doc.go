// Package candidacy lets an agent's capsules compete for the leases of queues that have a single active consumer. The package leases
// decides who holds a lease. This package passes each decision on to the capsule.
//
// # Guarantees
//
//   - A capsule loses its tenure before the tenure's deliveries are revoked, so it receives no job in between.
//   - A candidate that is created after its capsule asked for the lease also asks for it.
//
// # Non-guarantees
//
//   - A lease that cannot be released stays in the bucket, and other candidates wait until it expires.
package candidacy
