// Package shares applies the rule of package storage to the writes of one agent to a stream.
//
// A look is one STREAM.INFO request. It gives the stream's use and limits, and with a filter the count of one tenant's
// messages. A look grants a credit: 1/16 of what is free, divided among the agents. Writes within a credit ask nothing.
//
// All tenants share one credit, which is renewed ahead of time. Once the stream is half full, a tenant may use only 1/16
// of that credit before it is counted. It then gets a credit of its own for a second. So small tenants cost no request,
// however many there are.
//
// Counting is costly if each message has its own subject. There, a tenant at its share is counted again only after the
// stream has changed.
//
// # Guarantees
//
//   - A tenant is refused only because of a count from NATS, which is at most a second old.
//   - A failed look admits the write.
//
// # Non-guarantees
//
//   - A tenant can exceed its share by the credits of all agents, and by the error in the estimate of its bytes.
package shares
