// Package apierror translates the broker's errors into API errors, which have a code and advice for the caller.
//
// # Guarantees
//
//   - A write that NATS did not answer gets the code outcome_unknown. The message says whether the call can be
//     repeated.
//   - The code queue_full always refers to a limit of one queue. A full JetStream store gets [api.CodeBroker].
//
// # Non-guarantees
//
//   - [Broker] reports an error that it does not recognise as a lost connection, and adds the original text.
package apierror
