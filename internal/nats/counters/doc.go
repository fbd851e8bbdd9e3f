// Package counters holds the counters behind an agent's metrics about its work with JetStream.
//
// # Guarantees
//
//   - Counters only increase, and are safe for concurrent use.
package counters
