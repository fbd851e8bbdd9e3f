// This file answers the requests of orchestrators and monitoring systems.
//
// # Guarantees
//
//   - No request changes anything.
//   - /livez depends neither on NATS nor on the agent's locks, so an outage does not get the agent restarted.
//
// # Non-guarantees
//
//   - The address has no authentication. [ProbeBounds] only limit what its clients can use.

package status
