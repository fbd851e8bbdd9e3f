// Package events implements the API calls for topics. It stores events for the queues that subscribe to them, and
// relays broadcasts.
//
// An event is stored once, and JetStream copies it into each subscribing queue. A broadcast is not stored, and reaches
// only the apps that are listening. The leader of a subscribing queue also measures how far the queue lags behind the
// events.
//
// # Guarantees
//
//   - An event is stored only after every queue that subscribes to its topic is set up, so that none of them misses it.
//
// # Non-guarantees
//
//   - The lag in a status comes from the last measurement, and may be stale.
package events
