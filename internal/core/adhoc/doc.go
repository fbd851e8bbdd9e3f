// Package adhoc describes ad hoc capsules, which are not defined in the configuration file. A pull creates such a
// capsule by naming its queues, as in queues:mail,reports.
//
// The status stops listing an ad hoc capsule after it has been idle for 30 seconds.
//
// # Guarantees
//
//   - The order of the queues in a name makes no difference, and neither do repetitions.
//   - An ad hoc capsule never has a higher consumer priority than a configured capsule of the same queue. Its leases
//     are as long as the longest of those capsules' leases.
//   - There is no clock, lock or I/O.
//
// # Non-guarantees
//
//   - The concurrency of the configured capsules does not limit an ad hoc capsule.
package adhoc
